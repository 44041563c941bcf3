package fuse

import (
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Two names change places at once, also a file with a directory. A program that has a file open reads on, and the file
// still has a name.
func TestExchange(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo a > a; echo b > b; mkdir d; echo in > d/in; cat a b d/in > /dev/null")
	f := r.open("a", os.O_RDONLY)
	swap := func(a, b string) error {
		return unix.Renameat2(-1, r.path(a), -1, r.path(b), unix.RENAME_EXCHANGE)
	}
	r.ok(swap("a", "b"))
	r.ok(swap("b", "d"))
	r.reads("a", "b\n")
	r.reads("d", "a\n")
	r.reads("b/in", "in\n")
	if got := r.sh("cat a d b/in; echo new > a; cat a"); got != "b\na\nin\nnew\n" {
		t.Errorf("this mount reads %q", got)
	}
	var st unix.Stat_t
	r.ok(unix.Fstat(int(f.Fd()), &st))
	if st.Nlink != 1 {
		t.Errorf("an open file that changed its name has %d links", st.Nlink)
	}
	w := r.create("new")
	r.write(w, "x")
	r.errno("a file that is being made", swap("new", "a"), syscall.EBUSY)
	r.ok(w.Close())
	r.ok(swap("new", "a"))
	r.reads("a", "x")
	r.reads("new", "new\n")
}
