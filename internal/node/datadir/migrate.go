package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/probe"
	"eggsfs/wire"
)

// This program writes no entry of a protocol below wire.MinVersion. So it can't work in a cluster that uses one, and
// its first entry rules out a rollback. A node with such data therefore decides before it writes any file. If it goes
// on, it notes the new protocol in node.json, which older programs refuse. The first entry of each group does the rest:
// see old_data.go in cdc and raftshard. Both are atomic, so a node may be killed at any time.

// maxSilentNamed is how many addresses a refusal names at which no peer has answered.
const maxSilentNamed = 3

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
	answers := s.askPeers(ctx, id, key)
	if ctx.Err() != nil { // the peers only seem to be silent
		return ctx.Err()
	}
	protocol, refusal := decideMigration(answers, s.Config.Upgrade)
	if refusal != "" {
		return &MigrationError{Protocol: id.Protocol, Reason: refusal}
	}
	if err := CheckProtocol(s.Config.Data, protocol); err != nil {
		return err
	}
	s.Event("info", fmt.Sprintf("migrating the data from protocol %d to %d", id.Protocol, protocol))
	id.Protocol = protocol
	return nil
}

// peerAnswer is the status of another node of the cluster, or why there is none.
type peerAnswer struct {
	addr   string
	status *wire.NodeStatus
	err    error
}

// askPeers asks the remembered peers and the seeds. It does not wait for any of them: node.json also has removed ones.
func (s Setup) askPeers(ctx context.Context, id *Identity, key *auth.Key) []peerAnswer {
	prober := probe.Prober{Network: s.Config.Network, Key: key}
	addrs := slices.Concat(id.PeerAddresses(), id.OtherSeeds(ctx, s.Config.Join))
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	answers := make([]peerAnswer, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			st, err := prober.StatusAt(ctx, addr)
			if st != nil && st.Cluster != uint64(id.ClusterID()) {
				st, err = nil, eggs.WrongCluster
			}
			answers[i] = peerAnswer{addr, st, err}
		})
	}
	asking.Wait()
	return answers
}

// decideMigration returns the protocol with which a node with old data starts, or why it may not.
//
// It follows a cluster that has gone ahead while the node was down. It follows a peer that has only begun to migrate
// unless an old node runs too: the operator may have gone back to the old release, which needs this node.
//
// A node of the release before answers, and counts as old while its cluster is below wire.MinVersion. It then holds an
// older protocol, or is in a migration of its own. In both cases it would exit at this node's first entry.
func decideMigration(answers []peerAnswer, allowed config.Upgrade) (protocol uint32, refusal string) {
	var ofCluster, ofPeer uint32
	var oldPeer string
	var silent []string
	for _, a := range answers {
		ofCluster, ofPeer = max(ofCluster, a.status.GetFacts().GetProtocol()), max(ofPeer, a.status.GetProtocol())
		switch {
		case errors.Is(a.err, eggs.Version):
			oldPeer = "the node at " + a.addr + " still runs an older release"
		case a.status != nil && a.status.Protocol <= wire.MinVersion:
			oldPeer = "the node at " + a.addr + " has not finished its upgrade to " + wire.ReleaseOf(wire.MinVersion)
		case a.status == nil && len(silent) < maxSilentNamed:
			silent = append(silent, display.Failure(a.addr, a.err))
		}
	}
	switch {
	case ofCluster >= wire.MinVersion:
		return ofCluster, ""
	case oldPeer != "":
		return 0, oldPeer
	case ofPeer > wire.MinVersion:
		return ofPeer, ""
	case !allowed.Migrate && len(silent) > 0:
		return 0, "no other node reports a newer protocol (" + strings.Join(silent, "; ") + ")"
	case !allowed.Migrate:
		return 0, "no other node reports a newer protocol"
	case allowed.HoldProtocol:
		return 0, "EGGS_HOLD_PROTOCOL is set, which must be removed, since a migration can't be rolled back"
	}
	return wire.MaxVersion, ""
}
