package statestore

import (
	"context"
	"encoding/binary"
)

// cursorBytes is about how much a Cursor reads ahead. More saves few seeks.
const cursorBytes = 128 << 10

// Cursor reads a range of keys in increasing order. Unlike Scan it can be merged with others, and between calls it has
// no iterator open, which would keep the store from deleting tables and memtables.
type Cursor struct {
	Key, Value []byte // the current pair, valid until Next; Key is nil after the last one

	ctx         context.Context
	r           Reader
	lo, hi      []byte // the range that is not read yet
	ended       bool
	batch, left []byte // pairs, each after two lengths
}

// NewCursor returns a Cursor at the first key in [lo, hi). It ends early once ctx ends, so the caller must check
// ctx.Err before it trusts the end.
func NewCursor(ctx context.Context, r Reader, lo, hi []byte) *Cursor {
	c := &Cursor{ctx: ctx, r: r, lo: lo, hi: hi}
	c.Next()
	return c
}

// Next moves to the next pair.
func (c *Cursor) Next() {
	if len(c.left) == 0 && !c.ended && c.ctx.Err() == nil {
		c.fill()
	}
	if len(c.left) == 0 {
		c.Key, c.Value = nil, nil
		return
	}
	k := 8 + binary.BigEndian.Uint32(c.left)
	v := k + binary.BigEndian.Uint32(c.left[4:])
	c.Key, c.Value, c.left = c.left[8:k:k], c.left[k:v:v], c.left[v:]
}

func (c *Cursor) fill() {
	c.batch, c.ended = c.batch[:0], true
	c.r.Scan(c.lo, c.hi, false, func(k, v []byte) bool {
		if len(c.batch) >= cursorBytes {
			c.lo, c.ended = append([]byte(nil), k...), false
			return false
		}
		c.batch = binary.BigEndian.AppendUint32(c.batch, uint32(len(k)))
		c.batch = binary.BigEndian.AppendUint32(c.batch, uint32(len(v)))
		c.batch = append(append(c.batch, k...), v...)
		return true
	})
	c.left = c.batch
}
