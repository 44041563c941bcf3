package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"eggsfs/blockd"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/authz"
	"eggsfs/wire"
)

// keysMaxAge is how old the coordinator's list of keys may be where this node has no replica of it.
const keysMaxAge = 2 * time.Second

// keyList knows which restricted keys are valid, and ends connections with others.
type keyList struct {
	ctx      context.Context // ends requests to the coordinator
	key      *auth.Key
	replicas *replicas
	client   *client.Client
	blocks   *blockd.Server
	writes   func() uint32 // see Node.writes

	mu    sync.Mutex
	asked []*wire.KeyFact // what the coordinator answered last
	when  time.Time
	peers map[*authz.BlockConn]struct{} // open connections for blocks
	rafts map[net.Conn]struct{}         // open ones of other nodes
}

func (n *Node) newKeyList() *keyList {
	return &keyList{
		ctx: n.ctx, key: n.key, replicas: n.replicas, client: n.client, blocks: n.blocks, writes: n.writes,
		peers: map[*authz.BlockConn]struct{}{}, rafts: map[net.Conn]struct{}{},
	}
}

// keyError returns why a key is refused that the list has like that, or nil.
func keyError(who auth.Identity, f *wire.KeyFact) error {
	refuse := func(text string) error { return eggs.E("node.Admit", eggs.Permission, text) }
	switch {
	case f == nil:
		return refuse(fmt.Sprintf("the key %s is not listed: 'eggs key list' shows those that are", who.Name))
	case f.Revoked != 0:
		return refuse(fmt.Sprintf("the key %s was revoked", who.Name))
	case f.Role != who.Role.String():
		return refuse(fmt.Sprintf("the key %s is for role %s", who.Name, f.Role))
	case f.Volume != uint64(who.Volume):
		return refuse(fmt.Sprintf("the key %s is listed for another volume", who.Name))
	}
	return nil
}

func factOfKey(list []*wire.KeyFact, id auth.KeyID) *wire.KeyFact {
	if i := slices.IndexFunc(list, func(k *wire.KeyFact) bool { return k.Id == uint64(id) }); i >= 0 {
		return list[i]
	}
	return nil
}

// admit returns why a peer may not connect, or nil. It asks the coordinator about a key that is unknown here, since it
// may have been made a moment ago.
func (l *keyList) admit(who auth.Identity) error {
	if who.Role == auth.Operator {
		return nil
	}
	held := l.replicas.Group(eggs.CDCGroup) != nil // the list of a dropped replica misses later revocations
	if f := factOfKey(l.replicas.cdcState.Keys(), who.Key); f != nil && (held || f.Revoked != 0) {
		return keyError(who, f)
	}
	keys, err := l.ask(who.Key)
	if err != nil {
		return &eggs.Error{Op: "node.Admit", Name: who.Name, Kind: eggs.Unavailable, Err: fmt.Errorf(
			"whether the key is good can't be asked now: %w", err)}
	}
	return keyError(who, factOfKey(keys, who.Key))
}

// ask returns the coordinator's list. It is a moment old at most, or has that key.
func (l *keyList) ask(key auth.KeyID) ([]*wire.KeyFact, error) {
	l.mu.Lock()
	keys, age := l.asked, time.Since(l.when)
	l.mu.Unlock()
	if age < keysMaxAge && factOfKey(keys, key) != nil {
		return keys, nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, dialTimeout)
	defer cancel()
	a, err := l.client.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListKeys{ListKeys: &wire.ListKeys{}}})
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked, l.when = a.Keys, time.Now()
	return a.Keys, nil
}

// watch ends the connections of keys that were revoked, until ctx ends.
func (l *keyList) watch(ctx context.Context, rpc *wire.Server) {
	for {
		changed := l.replicas.cdcState.FactsChanged()
		l.endRefused(rpc)
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(keysMaxAge): // there may be no replica here that would tell
		}
	}
}

func (l *keyList) endRefused(rpc *wire.Server) {
	verdicts := map[auth.KeyID]error{}
	refused := func(who auth.Identity) error {
		if who.Role == auth.Operator {
			return nil
		}
		err, known := verdicts[who.Key]
		if !known {
			if err = l.admit(who); eggs.KindOf(err) != eggs.Permission {
				err = nil // nobody knows now
			}
			verdicts[who.Key] = err
		}
		return err
	}
	rpc.End(func(conn net.Conn) error { return cmp.Or(outdated(l.key, conn), refused(authz.PeerOf(conn))) })
	l.mu.Lock()
	for c := range l.rafts {
		if outdated(l.key, c) != nil {
			c.Close() // the other node dials again
		}
	}
	peers := make([]*authz.BlockConn, 0, len(l.peers))
	for p := range l.peers {
		peers = append(peers, p)
	}
	l.mu.Unlock()
	for _, p := range peers {
		if refused(p.Peer()) != nil || outdated(l.key, p.Conn) != nil {
			p.Close()
		}
	}
}

// serveRaft serves a connection of another node.
func (l *keyList) serveRaft(conn net.Conn, peer eggs.NodeID) {
	l.mu.Lock()
	l.rafts[conn] = struct{}{}
	l.mu.Unlock()
	l.replicas.host.Serve(conn, peer)
	l.mu.Lock()
	delete(l.rafts, conn)
	l.mu.Unlock()
}

// serveBlocks serves a connection for blocks. Those of limited keys are watched.
func (l *keyList) serveBlocks(conn net.Conn) {
	t, secure := conn.(*tls.Conn)
	if !secure || authz.PeerOf(conn).Role == auth.Operator {
		l.blocks.ServeConn(conn)
		return
	}
	p := authz.NewBlockConn(t, authz.PeerOf(conn))
	if err := l.admit(p.Peer()); err != nil {
		p.Refuse(err)
		p.Close()
		return
	}
	l.mu.Lock()
	l.peers[p] = struct{}{}
	l.mu.Unlock()
	l.blocks.ServeConn(p)
	l.mu.Lock()
	delete(l.peers, p)
	l.mu.Unlock()
}

// renew signs the certificate of a restricted key again, if that key is valid.
func (l *keyList) renew(ctx context.Context, r *wire.RenewKey) (wire.Message, error) {
	signer := l.key.ID()
	who, cert, authority, err := l.key.Renew(r.Certificate)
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
	if !recordsKeySigners(l.writes()) || factOfKey(l.replicas.cdcState.Keys(), who.Key).GetSigner() == signer {
		return nil
	}
	fact := &wire.KeyFact{Id: uint64(who.Key), Name: who.Name, Role: who.Role.String(), Signer: signer}
	fact.Volume = uint64(who.Volume)
	_, err := l.client.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{Key: fact}}})
	return err
}
