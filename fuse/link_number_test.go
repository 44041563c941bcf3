package fuse

import (
	"os"
	"testing"
	"time"
)

// TestLinkedFileKeepsNumberWhileOpen: SQLite compares the inode number of its path with the one at open before each
// transaction, and refuses to write if they differ.
func TestLinkedFileKeepsNumberWhileOpen(t *testing.T) {
	r := newClusterMount(t, true, false)
	r.sh(`echo x > a; ln a b`)
	f, err := os.OpenFile(r.path("a"), os.O_RDWR, 0)
	r.ok(err)
	defer f.Close()
	opened, err := f.Stat()
	r.ok(err)
	_, err = f.WriteString("y")
	r.ok(err)
	r.ok(f.Sync())
	now, err := os.Stat(r.path("a"))
	if r.ok(err); !os.SameFile(opened, now) {
		t.Error("the inode number has changed since the file was opened")
	}
}

// TestLinkCountWithFileTimeout: the kernel keeps the attributes of the source of a link, since it expects one node.
func TestLinkCountWithFileTimeout(t *testing.T) {
	r := newClusterMount(t, false, false, func(c *Config) { c.FileTimeout = time.Hour })
	r.sh(`echo x > a; stat a; stat a; ln a b; test $(stat -c %h a) = 2; rm b`)
	r.eventually("a has one link", func() bool { _, err := r.try(`test $(stat -c %h a) = 1`); return err == nil })
}
