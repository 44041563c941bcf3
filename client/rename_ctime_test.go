package client_test

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestRenameAdvancesCtime: tar --listed-incremental finds a renamed file by its ctime, which stayed as it was. The
// renaming client and another one that has cached the file must both show the new time at once.
func TestRenameAdvancesCtime(t *testing.T) {
	for name, o := range map[string]client.Options{
		"direct": {}, "leases": {Lease: true}, "write-behind": {Lease: true, WriteBehind: true},
	} {
		for _, linked := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/linked=", linked), func(t *testing.T) {
				w, ctx := memcluster.New(t, memcluster.Config{Nodes: 1, Disks: 1}), t.Context()
				c, other := w.ClientWith(o), w.ClientWith(client.Options{Lease: true})
				home, near := memcluster.Mkdir(t, c, eggs.Root, "home"), memcluster.Mkdir(t, c, eggs.Root, "near")
				far := home
				for i := 0; far.Shard() == home.Shard(); i++ {
					far = memcluster.Mkdir(t, w.Client(), eggs.Root, fmt.Sprint("far", i))
				}
				file := memcluster.Put(t, c, home, "a", 10)
				if linked {
					_, err := c.Link(ctx, home, "a", home, "link")
					require.NoError(t, err)
				}
				memcluster.Put(t, c, home, "x", 10)
				memcluster.Put(t, c, far, "x", 10)
				rename := func(from eggs.InodeID, a string, to eggs.InodeID, b string) func() error {
					return func() error { return c.Rename(ctx, from, a, to, b, false) }
				}
				var last eggs.Time
				for _, step := range []struct {
					says   string
					do     func() error
					dir    eggs.InodeID
					name   string
					shared bool // the other client looks too, which ends write-behind for a while
				}{
					{"its creation", func() error { return nil }, home, "a", false},
					{"a rename in its shard", rename(home, "a", home, "b"), home, "b", true},
					{"a rename of a cached file", rename(home, "b", home, "c"), home, "c", true},
					{"an exchange", func() error { return c.Exchange(ctx, home, "x", "c") }, home, "x", true},
					{"a move nearby", rename(home, "x", near, "d"), near, "d", true},
					{"a move to another shard", rename(near, "d", far, "e"), far, "e", false},
					{"a rename in another shard", rename(far, "e", far, "f"), far, "f", true},
					{"an exchange in another shard", func() error { return c.Exchange(ctx, far, "f", "x") }, far, "x", true},
					{"a move back", rename(far, "x", home, "g"), home, "g", true},
				} {
					require.NoError(t, step.do())
					ctime := func(c *client.Client) eggs.Time {
						_, err := c.Lookup(ctx, step.dir, step.name) // it leases the directory
						require.NoError(t, err)
						a, err := c.Stat(ctx, file)
						require.NoError(t, err)
						return a.Ctime
					}
					now := ctime(c)
					if now <= last || step.shared && ctime(other) != now {
						t.Fatalf("after %s the ctime is %v, and %v elsewhere; it was %v", step.says, now, ctime(other), last)
					}
					last = now
				}
			})
		}
	}
}
