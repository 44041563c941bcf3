package fuse

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestNoAppend: pwritev2(2) with RWF_NOAPPEND writes at its offset, though the descriptor appends. Kernels before 6.9
// refuse the flag.
func TestNoAppend(t *testing.T) {
	r := newChangeable(t)
	r.ok(r.succeed("f", "0123"))
	f, want := r.open("f", toAppend), "0X234"
	if _, err := unix.Pwritev2(int(f.Fd()), [][]byte{[]byte("X")}, 1, unix.RWF_NOAPPEND); err != nil {
		r.errno("pwritev2", err, unix.EOPNOTSUPP)
		want = "01234"
	}
	r.write(f, "4")
	r.ok(f.Close())
	r.reads("f", want)
}
