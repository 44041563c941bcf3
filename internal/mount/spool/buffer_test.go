package spool

import (
	"bytes"
	"testing"

	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/require"
)

// A file gets the buffer of the one before, and none of its bytes.
func TestBufferIsReused(t *testing.T) {
	lim := testLimits(t, 4*mib)
	first, second := New(lim), New(lim)
	require.NoError(t, first.Write(fstest.Pattern(mib, 1), 0, nil))
	memory := &first.buffered()[0]
	first.Release()
	defer second.Release()
	require.NoError(t, second.Write([]byte{1}, mib-1, nil))
	if &second.buffered()[0] != memory {
		t.Error("the second file has a new buffer")
	}
	if !bytes.Equal(second.buffered(), append(make([]byte, mib-1), 1)) {
		t.Error("the gap is not zeros")
	}
}
