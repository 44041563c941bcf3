package memcluster

import (
	"cmp"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// KeyCount counts the keys of the groups' states that are read and written. A scan counts one for itself.
type KeyCount struct{ Read, Written atomic.Int64 }

func (n *KeyCount) get(r statestore.Reader, key []byte) ([]byte, bool) {
	n.Read.Add(1)
	return r.Get(key)
}

func (n *KeyCount) scan(r statestore.Reader, lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	n.Read.Add(1)
	r.Scan(lo, hi, reverse, func(k, v []byte) bool {
		n.Read.Add(1)
		return f(k, v)
	})
}

type countedView struct {
	statestore.View
	n *KeyCount
}

func (c countedView) Get(key []byte) ([]byte, bool) { return c.n.get(c.View, key) }

func (c countedView) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	c.n.scan(c.View, lo, hi, reverse, f)
}

type countedMachine struct {
	statestore.Machine
	n *KeyCount
}

func (c countedMachine) Apply(tx statestore.Tx, e statestore.Entry) any {
	return c.Machine.Apply(countedTx{tx, c.n}, e)
}

type countedTx struct {
	statestore.Tx
	n *KeyCount
}

func (c countedTx) Get(key []byte) ([]byte, bool) { return c.n.get(c.Tx, key) }

func (c countedTx) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	c.n.scan(c.Tx, lo, hi, reverse, f)
}

func (c countedTx) Set(key, value []byte) {
	c.n.Written.Add(1)
	c.Tx.Set(key, value)
}

func (c countedTx) Delete(key []byte) {
	c.n.Written.Add(1)
	c.Tx.Delete(key)
}

// Apply has a shard apply an entry that no leader has prepared or checked, to fill it quickly. It fails the test if the
// shard refuses the request. An entry without a version gets the newest.
func (w *World) Apply(e *wire.ShardEntry) *wire.ShardReply {
	w.TB.Helper()
	id := eggs.ShardID(e.Request.Shard)
	w.Shard(id)
	w.mu.Lock()
	g := w.groups[id.Group()]
	w.mu.Unlock()
	e.Clock, e.Version = int64(w.clock()), cmp.Or(e.Version, w.Protocol)
	data, err := e.MarshalVT()
	require.NoError(w.TB, err)
	result, err := g.Propose(w.ctx, data)
	require.NoError(w.TB, err)
	reply := result.(*wire.ShardReply)
	require.NoError(w.TB, reply.Error.AsError())
	return reply
}
