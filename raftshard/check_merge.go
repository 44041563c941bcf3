package raftshard

import (
	"bytes"
	"context"
	"iter"

	"eggsfs/internal/raft/statestore"
)

// tableCursor reads a table whose keys begin with an id.
type tableCursor struct{ *statestore.Cursor }

func openTable(ctx context.Context, r statestore.Reader, table byte) tableCursor {
	return tableCursor{statestore.NewCursor(ctx, r, []byte{table}, []byte{table + 1})}
}

// id returns the id in the current key. That of a short key is padded, which keeps the order.
func (t tableCursor) id() uint64 {
	var id [8]byte
	copy(id[:], t.Key[1:])
	return u64(id[:])
}

// of yields the pairs of one id, and moves past them and all before.
func (t tableCursor) of(id uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for ; t.Key != nil && t.id() <= id; t.Next() {
			if t.id() == id && !yield(t.Key, t.Value) {
				return
			}
		}
	}
}

// lowestID returns the lowest id at which one of the cursors is, or false if all have ended.
func lowestID(tables ...tableCursor) (id uint64, ok bool) {
	for _, t := range tables {
		if t.Key != nil && (!ok || t.id() < id) {
			id, ok = t.id(), true
		}
	}
	return id, ok
}

// indexMerge compares an index with the keys that it should have, which the caller names in increasing order.
type indexMerge struct {
	*statestore.Cursor
	anyValue bool
	wrong    func(k []byte) // for a key that is not expected, or has another value
	missing  func(k []byte)
}

func (x *indexMerge) expect(k, v []byte) {
	for ; x.Key != nil && bytes.Compare(x.Key, k) < 0; x.Next() {
		x.wrong(x.Key)
	}
	if !bytes.Equal(x.Key, k) {
		x.missing(k)
		return
	}
	if !x.anyValue && !bytes.Equal(x.Value, v) {
		x.wrong(k)
	}
	x.Next()
}

// finish reports the keys after the last expected one.
func (x *indexMerge) finish() {
	for ; x.Key != nil; x.Next() {
		x.wrong(x.Key)
	}
}
