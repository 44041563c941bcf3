package transfer

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestAttributes: owners, setuid bits, ACLs, symlinks and special files pass the guard, when new and when changed.
func TestAttributes(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		c, ctx, root := p.source.c, p.Context(), p.source.root
		setACL := func(id eggs.InodeID, name string) {
			require.NoError(p, c.SetXattr(ctx, id, name, []byte(namedUserACL), false, false))
		}
		dir := memcluster.Mkdir(p, c, root, "d")
		for _, name := range []string{"early", "late"} {
			p.put(dir, name, p.random(500<<10), client.CreateOptions{Mode: 0o6755, UID: 5, GID: 6})
		}
		p.put(dir, "fifo", nil, client.CreateOptions{Mode: 0o600, Special: eggs.Special{Type: eggs.TypeFIFO}})
		_, err := c.Symlink(ctx, dir, "symlink", "early", client.CreateOptions{UID: 3})
		require.NoError(p, err)
		setACL(p.lookup(p.source, dir, "early").ID, client.AccessACL)
		setACL(dir, client.DefaultACL)
		p.round()

		late := p.lookup(p.source, dir, "late").ID
		setACL(late, client.AccessACL)
		_, err = c.SetAttr(ctx, late, client.SetAttr{UID: new(uint32(9)), Mode: new(uint32(0o4750))})
		require.NoError(p, err)
		require.NoError(p, c.RemoveXattr(ctx, dir, client.DefaultACL))
		p.expectTransferred(p.round(), 0)

		memcluster.Empty(p.T, c, root)
		p.round()
	})
}

// TestPolicies: the tag files arrives even if nothing else has changed. All other tags are each site's own.
func TestPolicies(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		c, ctx, root := p.source.c, p.Context(), p.source.root
		dir := memcluster.Mkdir(p, c, root, "d")
		theirs, changeable := spans(1<<20, 1, 1), &wire.FilesPolicy{Changeable: true}
		theirs.Files, theirs.Quota = changeable, &wire.QuotaPolicy{MaxBytes: 1 << 30}
		require.NoError(p, c.SetPolicy(ctx, dir, theirs, 0))
		p.round()
		own := &wire.Policies{Inline: &wire.InlinePolicy{MaxSize: 9}, Quota: &wire.QuotaPolicy{MaxBytes: 1 << 20}}
		require.NoError(p, p.replica.c.SetPolicy(ctx, p.lookup(p.replica, p.replica.root, "d").ID, own, 0))

		require.NoError(p, c.SetPolicy(ctx, dir, &wire.Policies{}, client.TagFiles))
		require.NoError(p, c.SetPolicy(ctx, root, &wire.Policies{Files: changeable}, 0))
		p.round()
		require.NoError(p, c.SetPolicy(ctx, root, &wire.Policies{}, client.TagFiles))
		p.round()
		if got := p.lookup(p.replica, p.replica.root, "d").Policies; !proto.Equal(got, own) {
			p.Fatalf("the replica has the policies %v, want %v", got, own)
		}
	})
}

// TestHardLinks: changes of a file's names transfer nothing, and a write through one name reaches all.
func TestHardLinks(t *testing.T) {
	needs.Time(t)
	onPair(t, func(p *pair) {
		c, ctx, root := p.source.c, p.Context(), p.source.root
		a := memcluster.Mkdir(p, c, root, "a")
		memcluster.Apart(p, c, a)
		b := memcluster.Mkdir(p, c, root, "b")
		link := func(fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string) error {
			_, err := c.Link(ctx, fromDir, from, toDir, to)
			return err
		}
		p.put(b, "f", p.random(1100<<10), plain)
		p.complete(p.begin())
		for _, step := range []struct {
			name        string
			change      func() error
			transferred int64
		}{
			{"a second name", func() error { return link(b, "f", a, "g") }, 0},
			{"a third name", func() error { return link(b, "f", root, "h") }, 0},
			{"one is renamed", func() error { return c.Rename(ctx, root, "h", a, "i", true) }, 0},
			{"an append", func() error { p.extend(a, "g", p.random(99), false); return nil }, 99},
			{"one is removed", func() error { return c.Unlink(ctx, b, "f", 0) }, 0},
			{"all are renamed", func() error { return c.Rename(ctx, root, "a", root, "c", true) }, 0},
			{"one is replaced", func() error { p.put(a, "g", p.random(5), plain); return nil }, 5},
		} {
			p.Log(step.name)
			require.NoError(p, step.change())
			p.expectTransferred(p.round(), step.transferred)
		}
	})
}

// namedUserACL grants user 7 read access, in the format of Linux.
const namedUserACL = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x07\x00\x00\x00" +
	"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
