package client_test

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestGroupInheritance: only mounts obeyed a set-group-id directory, so its group could not read what commands, gateways
// and Go programs created there. Every kind of client must see a change of the directory, also its own.
func TestGroupInheritance(t *testing.T) {
	for _, o := range []client.Options{{}, {Lease: true}, {WriteBehind: true}} {
		bubble.Run(t, func(t *testing.T) {
			world, other := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1, Network: inMemory(t)})
			c, n := world.ClientWith(o), 0
			dir, user := mkdir(t, c, eggs.Root, "d"), client.CreateOptions{Mode: 0o2755, UID: 5, GID: 6}
			name := func() string {
				n++
				return fmt.Sprint(n)
			}
			expect := func(mode, gid uint32) func(client.Attr, error) client.Attr {
				return func(a client.Attr, err error) client.Attr {
					t.Helper()
					must(t, err)
					must(t, c.Sync(bg))
					stored, err := other.Stat(bg, a.ID)
					must(t, err)
					if a.Mode != mode || a.GID != gid || stored.Mode != mode || stored.GID != gid {
						t.Errorf("%+v: inode %d has %o and group %d, stored as %o and %d; want %o and %d",
							o, n, a.Mode, a.GID, stored.Mode, stored.GID, mode, gid)
					}
					return a
				}
			}
			create := func(dir eggs.InodeID, o client.CreateOptions) (client.Attr, error) {
				w, err := c.Create(bg, dir, name(), o)
				must(t, err)
				mustClose(t, w)
				return w.Attr(), nil
			}
			part := expect(0o2755, 6)(create(dir, user))

			_, err := c.SetAttr(bg, dir, client.SetAttr{Mode: new(uint32(0o2770)), GID: new(uint32(77))})
			must(t, err)
			expect(0o755, 77)(create(dir, user))
			expect(0o777, 77)(c.Symlink(bg, dir, name(), "1", user))
			expect(0o755, 77)(c.Join(bg, dir, name(), []client.Part{{Name: "1", ID: part.ID}},
				client.JoinOptions{CreateOptions: user}))
			expect(0o2700, 77)(c.MakeVolume(bg, dir, name(), client.CreateOptions{Mode: 0o700}, nil))
			sub := expect(0o2700, 77)(c.Mkdir(bg, dir, name(), client.CreateOptions{Mode: 0o700}))
			expect(0o755, 77)(create(sub.ID, user))
			exact := user
			exact.NoInherit = true
			expect(0o2755, 6)(create(dir, exact))
			expect(0o777, 6)(c.Symlink(bg, dir, name(), "1", exact))

			_, err = other.SetAttr(bg, dir, client.SetAttr{GID: new(uint32(78))})
			must(t, err)
			_, err = c.Walk(bg, "/d")
			must(t, err)
			expect(0o755, 78)(create(dir, user))

			_, err = c.SetAttr(bg, dir, client.SetAttr{Mode: new(uint32(0o770))})
			must(t, err)
			must(t, other.SetXattr(bg, dir, "user.a", nil, false, false)) // it recalls the lease
			expect(0o2755, 6)(create(dir, user))
		})
	}
}
