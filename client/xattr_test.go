package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// xattrsOfSize returns one extended attribute that counts for n bytes.
func xattrsOfSize(n int) map[string][]byte {
	return map[string][]byte{"user.a": make([]byte, n-len("user.a"))}
}

// TestIdentityBesideFullXattrs: the next version of a file keeps its identity, or is refused.
func TestIdentityBesideFullXattrs(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	first := version(t, c, eggs.Root, "1", client.Succession{New: true})
	next := func(xattrBytes int) error {
		w, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
		must(t, err)
		w.SetXattrs(xattrsOfSize(xattrBytes))
		w.(client.FileWriter).Succeed(client.Succession{First: first})
		_, err = w.Close(bg)
		return err
	}
	must(t, next(client.MaxChangeableXattrBytes))
	wantKind(t, next(client.MaxChangeableXattrBytes+1), eggs.TooLarge)
	e, err := c.Lookup(bg, eggs.Root, "f")
	must(t, err)
	if n := client.XattrBytes(e.Attr.Xattrs); e.Attr.First != first || n != client.MaxChangeableXattrBytes {
		t.Errorf("the file began as %v, want %v; it has %d bytes of attributes", e.Attr.First, first, n)
	}
}

// TestHolesGiveWayToXattrs: the hidden list of a file's holes does not reduce what the user can store.
func TestHolesGiveWayToXattrs(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	w, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
	must(t, err)
	must(t, w.(interface{ WriteZeros(int64) error }).WriteZeros(8<<20))
	mustClose(t, w)
	set := func(n int) error { return c.SetXattr(bg, w.ID(), "user.a", xattrsOfSize(n)["user.a"], false, false) }
	wantKind(t, set(eggs.MaxXattrBytes+1), eggs.TooLarge)
	if a, err := c.Stat(bg, w.ID()); err != nil || len(a.Holes) != 1 {
		t.Fatalf("after a refused attribute the file has the holes %v: %v", a.Holes, err)
	}
	must(t, set(eggs.MaxXattrBytes))
	wantKind(t, set(eggs.MaxXattrBytes+1), eggs.TooLarge)
}
