package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// changeKey takes the next ring of the cluster's key: first into the key file, then into use. It is idempotent.
func (n *Node) changeKey(ring []byte) error {
	next, err := auth.ParseKey(ring)
	if err != nil {
		return err
	}
	n.keyMu.Lock()
	defer n.keyMu.Unlock()
	if next, err = n.key.Step(next); err != nil {
		return err
	}
	if err := next.Save(n.dir.Identity().KeyFile); err != nil {
		return fmt.Errorf("%w; restart the node with a writable copy as its --key-file", err)
	}
	if next == n.key {
		return nil
	}
	if err := n.gossip.SetKeys(next.GossipKeys()); err != nil {
		return err
	}
	n.key.Replace(next)
	n.router.refresh()       // holders of other keys have theirs renewed
	phase, _ := next.Phase() // Step has validated it
	n.events.add("info", "the cluster's key is being replaced by "+next.Young()+": this node "+phase.String())
	return nil
}

// renew signs the certificate of a restricted key again, if that key is valid.
func (l *keyList) renew(ctx context.Context, r *wire.RenewKey) (wire.Message, error) {
	signer := l.n.key.ID()
	who, cert, authority, err := l.n.key.Renew(r.Certificate)
	if err == nil {
		err = l.admit(who)
	}
	if err == nil {
		err = l.recordSigner(ctx, who, signer)
	}
	if err != nil {
		return &wire.RenewKeyReply{Error: wire.ErrorOf(err)}, nil
	}
	return &wire.RenewKeyReply{Certificate: cert, Authority: authority}, nil
}

// recordSigner tells the coordinator which cluster key has renewed a key, so that the list can show those that were not
// renewed.
func (l *keyList) recordSigner(ctx context.Context, who auth.Identity, signer string) error {
	if l.n.writes() < wire.KeySignersVersion || factOfKey(l.n.replicas.cdcState.Keys(), who.Key).GetSigner() == signer {
		return nil
	}
	fact := &wire.KeyFact{Id: uint64(who.Key), Name: who.Name, Role: who.Role.String(), Signer: signer}
	_, err := l.n.client.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{Key: fact}}})
	return err
}

// outdated returns an error for a connection that was made with a key which the cluster has forgotten since. A peer
// that has the new one reconnects.
func (n *Node) outdated(conn net.Conn) error {
	if t, ok := conn.(*tls.Conn); ok && !n.key.Accepts(t.ConnectionState()) {
		return eggs.E("node.Admit", eggs.Unavailable, "the cluster's key was replaced: dial again")
	}
	return nil
}
