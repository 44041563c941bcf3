package raftgroup

import (
	"encoding/binary"
	"fmt"
)

// cursor reads the fields of a body. A read past the end sets bad; everything read after it is zero.
type cursor struct {
	b   []byte
	bad bool
}

func (r *cursor) bytes(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *cursor) u8() byte {
	if v := r.bytes(1); v != nil {
		return v[0]
	}
	return 0
}

func (r *cursor) u16() uint16 {
	if v := r.bytes(2); v != nil {
		return binary.LittleEndian.Uint16(v)
	}
	return 0
}

func (r *cursor) u32() uint32 {
	if v := r.bytes(4); v != nil {
		return binary.LittleEndian.Uint32(v)
	}
	return 0
}

func (r *cursor) u64() uint64 {
	if v := r.bytes(8); v != nil {
		return binary.LittleEndian.Uint64(v)
	}
	return 0
}

// sized reads a u32 and that many bytes; nil when there are none.
func (r *cursor) sized() []byte {
	n := r.u32()
	if n == 0 || r.bad {
		return nil
	}
	if uint64(n) > uint64(len(r.b)) {
		r.bad = true
		return nil
	}
	return r.bytes(int(n))
}

// err reports a body that was too short, or longer than what was read of it.
func (r *cursor) err(what string) error {
	if r.bad {
		return fmt.Errorf("%w: %s is cut short", errMalformed, what)
	}
	if len(r.b) != 0 {
		return fmt.Errorf("%w: %s has %d bytes too many", errMalformed, what, len(r.b))
	}
	return nil
}

func appendU64(b []byte, vs ...uint64) []byte {
	for _, v := range vs {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

func appendSized(b, v []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(v)))
	return append(b, v...)
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}
