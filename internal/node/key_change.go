package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// keyRotation is this node's part in replacing the cluster's key.
type keyRotation struct {
	key    *auth.Key
	file   string
	gossip *gossip.Gossip
	router *router
	event  func(level, text string)

	mu sync.Mutex // held while the key is replaced
}

// serve answers ChangeKey.
func (k *keyRotation) serve(_ context.Context, r *wire.ChangeKey) (wire.Message, error) {
	return &wire.ChangeKeyReply{Error: wire.ErrorOf(k.step(r.Ring))}, nil
}

// step takes the next ring of the cluster's key: first into the key file, then into use. It is idempotent.
func (k *keyRotation) step(ring []byte) error {
	next, err := auth.ParseKey(ring)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if next, err = k.key.Step(next); err != nil {
		return err
	}
	if err := next.Save(k.file); err != nil {
		return fmt.Errorf("%w; restart the node with a writable copy as its --key-file", err)
	}
	if next == k.key {
		return nil
	}
	if err := k.gossip.SetKeys(next.GossipKeys()); err != nil {
		return err
	}
	k.key.Replace(next)
	k.router.refresh()       // holders of other keys have theirs renewed
	phase, _ := next.Phase() // Step has validated it
	k.event("info", "the cluster's key is being replaced by "+next.Young()+": this node "+phase.String())
	return nil
}

// outdated returns an error for a connection that was made with a key which the cluster has forgotten since. A peer
// that has the new one reconnects.
func outdated(key *auth.Key, conn net.Conn) error {
	if t, ok := conn.(*tls.Conn); ok && !key.Accepts(t.ConnectionState()) {
		return eggs.E("node.Admit", eggs.Unavailable, "the cluster's key was replaced: dial again")
	}
	return nil
}
