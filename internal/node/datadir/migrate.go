package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/probe"
	"eggsfs/wire"
)

// This program writes no entry of a protocol below wire.MinVersion. So it can't work in a cluster that uses one, and
// its first entry rules out a rollback. A node with such data therefore decides before it writes any file. If it goes
// on, it notes the new protocol in node.json, which older programs refuse. The first entry of each group does the rest:
// see old_data.go in cdc and raftshard. Both are atomic, so a node may be killed at any time.

// MigrationError means that a node has refused the data of an older release, and has changed nothing. Its Kind is
// Version.
type MigrationError struct {
	Protocol uint32 // of the data
	Reason   string
}

// Error names the release, and both ways to go on.
func (e *MigrationError) Error() string {
	return fmt.Sprintf("the data is of %s, and %s. Nothing has changed, so the old eggsnode still starts. "+
		"Either upgrade to %s first and end its trial period, which needs no stop. Or unmount everywhere, "+
		"take a backup, stop all nodes, and start this eggsnode with EGGS_MIGRATE=true. See docs/guide/upgrade.md",
		wire.ReleaseOf(e.Protocol), e.Reason, wire.ReleaseOf(wire.MinVersion))
}

// Unwrap returns the Kind.
func (*MigrationError) Unwrap() error { return eggs.Version }

// migrationWarning says what a start would do with old data, as far as that is known without asking the peers.
func migrationWarning(protocol uint32, allowed bool) string {
	outcome := "is refused unless another node has migrated, or EGGS_MIGRATE is set"
	if allowed {
		outcome = "migrates it once all old nodes are stopped, which can't be rolled back"
	}
	return fmt.Sprintf("the data is of %s, so a start %s: see docs/guide/upgrade.md", wire.ReleaseOf(protocol), outcome)
}

// migrate gives the identity of an older release the protocol with which the node starts. It writes nothing.
func (s Setup) migrate(ctx context.Context, id *Identity, key *auth.Key) error {
	if !wire.NeedsMigration(id.Protocol) {
		return nil
	}
	protocol, oldPeer := s.askPeers(ctx, id, key)
	refuse := func(reason string) error { return &MigrationError{Protocol: id.Protocol, Reason: reason} }
	switch {
	case ctx.Err() != nil: // the peers only seem to be silent
		return ctx.Err()
	case protocol >= wire.MinVersion: // this node was down while the others went ahead
	case oldPeer != "":
		return refuse("the node at " + oldPeer + " still runs an older release")
	case !s.Config.Upgrade.Migrate:
		return refuse("no other node reports a newer protocol")
	case s.Config.Upgrade.HoldProtocol:
		return refuse("EGGS_HOLD_PROTOCOL is set, although a migration can't be rolled back")
	default:
		protocol = wire.MaxVersion
	}
	if err := CheckProtocol(s.Config.Data, protocol); err != nil {
		return err
	}
	s.Event("info", fmt.Sprintf("migrating the data from protocol %d to %d", id.Protocol, protocol))
	id.Protocol = protocol
	return nil
}

// askPeers returns the newest protocol that another node of the cluster uses, and the address of one that uses an older
// protocol than this program writes. It ignores the nodes that do not answer: node.json also has removed ones.
func (s Setup) askPeers(ctx context.Context, id *Identity, key *auth.Key) (protocol uint32, oldPeer string) {
	prober := probe.Prober{Network: s.Config.Network, Key: key}
	addrs := slices.Concat(id.PeerAddresses(), s.Config.Join)
	slices.Sort(addrs)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		asking.Go(func() {
			st, err := prober.StatusAt(ctx, addr)
			isPeer := st.GetCluster() == uint64(id.ClusterID())
			uses := max(st.GetProtocol(), st.GetFacts().GetProtocol()) // 0.9 reports only the second
			mu.Lock()
			defer mu.Unlock()
			switch {
			case isPeer && uses >= wire.MinVersion:
				protocol = max(protocol, uses)
			case isPeer || errors.Is(err, eggs.Version):
				oldPeer = addr
			}
		})
	}
	asking.Wait()
	return protocol, oldPeer
}
