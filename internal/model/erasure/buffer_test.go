package erasure

import (
	"bytes"
	"testing"
)

// TestTrimIdle: trimming frees the oldest idle buffers, and touches neither the others nor those in use.
func TestTrimIdle(t *testing.T) {
	ones := bytes.Repeat([]byte{1}, largeBuffer)
	inUse, old, recent := NewBuffer(largeBuffer), NewBuffer(largeBuffer), NewBuffer(largeBuffer)
	inUse.Share()
	for _, b := range []*Buffer{inUse, old, recent} {
		copy(b.Bytes, ones)
		b.Release()
	}
	TrimIdle(largeBuffer)
	if old.Bytes[largeBuffer/2] != 0 {
		t.Error("the oldest buffer has kept its pages")
	}
	if !bytes.Equal(inUse.Bytes, ones) || !bytes.Equal(recent.Bytes, ones) {
		t.Error("another buffer has changed")
	}
	if takeLarge(largeBuffer) != recent || takeLarge(largeBuffer) != nil {
		t.Error("the pool should hold only the most recent buffer")
	}
}
