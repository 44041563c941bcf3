package fuse

import (
	"context"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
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

// TestCloseBesideOtherLink: a descriptor of the other name has the same inode number. It must not count as one of the
// file, or close(2) would publish nothing.
func TestCloseBesideOtherLink(t *testing.T) {
	r := newClusterMount(t, true, false)
	r.sh(`printf old > x; ln x y`)
	open := func(name string) int { // os.OpenFile may call fstat(2), which changes the number
		fd, err := unix.Open(r.path(name), unix.O_WRONLY|unix.O_CLOEXEC, 0)
		r.ok(err)
		return fd
	}
	x, y := open("x"), open("y")
	defer unix.Close(y)
	dup, err := unix.FcntlInt(uintptr(x), unix.F_DUPFD_CLOEXEC, 0)
	r.ok(err)
	_, err = unix.Write(x, []byte("new"))
	r.ok(err)
	r.ok(unix.Close(dup))
	r.reads("x", "old")

	reader := exec.Command("sleep", "1000") // it never writes, and delays the RELEASE, which would publish too
	inherited := os.NewFile(uintptr(x), "x")
	reader.ExtraFiles = []*os.File{inherited}
	r.ok(reader.Start())
	defer reader.Wait()
	defer reader.Process.Kill()
	r.ok(inherited.Close())
	r.reads("x", "new")
}

// interrupted is a client that calls a function before it next creates a file.
type interrupted struct {
	*memcluster.Hooked
	before atomic.Pointer[func()]
}

func (c *interrupted) interrupt() {
	if f := c.before.Swap(nil); f != nil {
		(*f)()
	}
}

func (c *interrupted) CreateFile(ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions) (
	client.FileWriter, error,
) {
	c.interrupt()
	return c.Hooked.CreateFile(ctx, dir, name, o)
}

func (c *interrupted) CreateCopy(ctx context.Context, a *client.Attr, dir eggs.InodeID, name string,
	o client.CreateOptions,
) (client.Writer, error) {
	c.interrupt()
	return c.Hooked.CreateCopy(ctx, a, dir, name, o)
}

// TestLinkDuringChange: one mount links a file while another publishes its next version. The names then differ in
// content, so they must differ in number, or tar stores only one of them.
func TestLinkDuringChange(t *testing.T) {
	const link, change = `ln a far/b`, `echo new >> a`
	for name, c := range map[string]struct{ outer, inner string }{
		"link within change": {change, link}, "change within link": {link, change},
	} {
		t.Run(name, func(t *testing.T) {
			r := newClusterMount(t, true, false)
			r.sh(`echo old > a`)
			api := &interrupted{}
			_, third := r.mount(func(c *Config) { api.Hooked, c.Client = hooked(c), api })
			inner := func() {
				if out, err := r.try(c.inner); err != nil {
					t.Errorf("%s: %v: %s", c.inner, err, out)
				}
			}
			api.before.Store(&inner)
			r.sh(`cd ` + third + `; ` + c.outer)
			r.reads("a", "old\nnew\n")
			r.reads("far/b", "old\n")
			r.sh(`test ! "$O/a" -ef "$O/far/b"`)
		})
	}
}
