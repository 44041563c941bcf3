package fuse

import (
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// setXattrBytes gives a file one extended attribute that counts for n bytes.
func (r *testMount) setXattrBytes(name string, n int) error {
	return unix.Setxattr(r.path(name), "user.a", make([]byte, n-len("user.a")), 0)
}

// A changeable file takes no attributes that would leave no space for its identity, whether it is published or not.
func TestChangeableXattrLimit(t *testing.T) {
	r := newChangeable(t)
	r.sh("echo one > closed")
	r.write(r.open("open", os.O_WRONLY|os.O_CREATE), "one\n")
	for _, name := range []string{"closed", "open"} {
		r.errno(name, r.setXattrBytes(name, client.MaxChangeableXattrBytes+1), syscall.ENOSPC)
		r.ok(r.setXattrBytes(name, client.MaxChangeableXattrBytes))
	}
	r.sh("echo two >> closed")
	r.reads("closed", "one\ntwo\n")
}

// A file whose attributes were full before it became changeable refuses writes until they are smaller.
func TestChangeOfFileWithFullXattrs(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo one > f")
	r.ok(r.setXattrBytes("f", eggs.MaxXattrBytes))
	r.allowChanges(true)
	f := r.open("f", os.O_WRONLY|os.O_APPEND)
	_, err := f.WriteString("refused\n")
	r.errno("write", err, syscall.ENOSPC)
	r.ok(r.setXattrBytes("f", eggs.MaxXattrBytes-1))
	r.ok(r.setXattrBytes("f", client.MaxChangeableXattrBytes))
	r.write(f, "two\n")
	r.ok(f.Close())
	r.reads("f", "one\ntwo\n")
}
