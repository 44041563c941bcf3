package statestore

import "eggsfs/eggs"

// Machine is the state machine that a group replicates. Its state is the keys that it writes through Tx, and
// nothing else. What it keeps in memory is a cache of them.
//
// Apply is called on every replica with the same entries in the same order. It must depend only on the entry
// and on what it reads through tx. It can't fail: it refuses a request by a result, which it returns after
// tx.Rollback. A machine that does not understand an entry, or the state, must neither guess nor skip it. It
// panics with an *eggs.Error, which ends the node with that error.
type Machine interface {
	// Apply runs one entry. Its result is returned by the Propose that waits on this node, if there is one.
	// It is never called concurrently for one group.
	Apply(tx Tx, e Entry) any

	// Restored is called at a start, and after a snapshot was installed: r has the whole state, and
	// everything known before is void. The machine resets its caches.
	Restored(r Reader)
}

// Entry is one committed entry of a group's log.
type Entry struct {
	Group eggs.GroupID
	Index uint64
	Term  uint64
	Data  []byte // as proposed; must not be kept or changed
}

// Reader reads a group's state. Keys are the machine's own; the group's prefix is added below. A fault of the
// store, such as a wrong checksum or a read error, is not returned: it ends the node with Kind Corrupt,
// naming the store.
type Reader interface {
	// Get returns a copy of the value, or false.
	Get(key []byte) ([]byte, bool)

	// Scan calls f for the keys in [lo, hi) in increasing order, or decreasing when reverse, until f returns
	// false. k and v are valid only during the call. A nil hi means no upper bound. f must not write to the
	// same Tx.
	Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool)
}

// Tx is what Apply works on. It sees its own writes and those of earlier entries. What an entry wrote is kept
// whole, or forgotten whole after Rollback. The caller may reuse key and value after the call.
type Tx interface {
	Reader
	Set(key, value []byte)
	Delete(key []byte)

	// Rollback forgets what this entry wrote since it began, or since Keep. Writing may go on.
	Rollback()

	// Keep makes what this entry wrote so far survive a Rollback.
	Keep()
}

// View is a Reader of one instant, to be closed.
type View interface {
	Reader
	Close()
}
