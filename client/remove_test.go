package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestRemoveAll: two clients remove one tree at the same time. The tree is wider and deeper than a client has slots.
// Neither client waits for itself, nor fails because the other removed something.
func TestRemoveAll(t *testing.T) {
	needs.Time(t)
	ctx, cancel := context.WithTimeout(bg, time.Minute)
	defer cancel()
	w := memcluster.New(t, memcluster.Config{})
	a, b := w.Client(), w.Client()
	for i := range 5 {
		chain := eggs.Root
		for range 50 {
			chain = mkdir(t, a, chain, fmt.Sprint("chain-", i))
			put(t, a, chain, "f", content(10))
		}
		for j := range 30 {
			mkdir(t, a, eggs.Root, fmt.Sprintf("wide-%d-%d", i, j))
		}
	}
	var g errgroup.Group
	g.Go(func() error { return a.RemoveAll(ctx, eggs.Root) })
	g.Go(func() error { return b.RemoveAll(ctx, eggs.Root) })
	must(t, g.Wait())
	if left, _, _, err := a.ReadDir(ctx, eggs.Root, 0, 10, false); err != nil || len(left) > 0 {
		t.Fatalf("still there: %v, %v", left, err)
	}
}

// TestRemoveAllMovedAway: a directory that is moved out of a tree while the tree is being removed does not belong to it
// any more, and keeps what it has.
func TestRemoveAllMovedAway(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		a, b := w.Client(), w.Client()
		top := mkdir(t, a, eggs.Root, "top")
		for i := range 400 {
			put(t, b, mkdir(t, b, top, fmt.Sprint("d", i)), "f", []byte("x"))
		}
		all, _, _, err := a.ReadDir(bg, top, 0, 1000, false)
		must(t, err)
		last := all[len(all)-1]
		done := make(chan error, 1)
		go func() { done <- a.RemoveAll(bg, top) }()
		for left := all; len(left) == len(all) && err == nil; { // until the removal has begun
			left, _, _, err = b.ReadDir(bg, top, 0, 1000, false)
		}
		must(t, err)
		must(t, b.Rename(bg, top, last.Name, eggs.Root, "rescued", false))
		must(t, <-done)
		if got := tree(t, b, eggs.Root, ""); got != "rescued/\nrescued/f=x\ntop/" {
			t.Errorf("got\n%s", got)
		}
	})
}

// TestRmdirPlain: a directory with an extended attribute, a policy or a quota is kept, and a plain one is removed.
func TestRmdirPlain(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	for name, setUp := range map[string]func(id eggs.InodeID) error{
		"attribute": func(id eggs.InodeID) error { return c.SetXattr(bg, id, "user.x", nil, false, false) },
		"policy":    func(id eggs.InodeID) error { return c.SetPolicy(bg, id, memcluster.Policy(0, 1), 0) },
		"quota": func(id eggs.InodeID) error {
			return c.SetPolicy(bg, id, &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 1}}, 0)
		},
	} {
		id := memcluster.Mkdir(t, c, eggs.Root, name)
		must(t, setUp(id))
		if err := c.RmdirPlain(bg, eggs.Root, name); eggs.KindOf(err) != eggs.Conflict {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := c.Lookup(bg, eggs.Root, name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	memcluster.Mkdir(t, c, eggs.Root, "plain")
	if err := c.RmdirPlain(bg, eggs.Root, "plain"); err != nil {
		t.Error(err)
	}
}

// TestRmdirBesidePendingChanges: write-behind has acknowledged changes in a directory, and their requests are delayed
// or refused at first. An rmdir has the outcome that it would have after them, and none of them is lost.
func TestRmdirBesidePendingChanges(t *testing.T) {
	late := func(x *writeBehindTest) { x.w.Refuse(wire.MethodShard, 6, eggs.E("test", eggs.Unavailable, "")) }
	mode := uint32(0o700)
	for name, tc := range map[string]struct {
		then func(x *writeBehindTest) // after the unlinks
		want eggs.Kind
	}{
		"late unlinks": {late, eggs.Other},
		"unlinks that are refused together": {func(x *writeBehindTest) {
			x.w.Refuse(wire.MethodShard, 1, eggs.E("test", eggs.Exist, ""))
		}, eggs.Other},
		"a late create": {func(x *writeBehindTest) {
			x.put("new")
			late(x)
		}, eggs.NotEmpty},
		"a late chmod": {func(x *writeBehindTest) {
			x.ok(x.wb.Sync(bg))
			_, err := x.wb.SetAttr(bg, x.dir, client.SetAttr{Mode: &mode})
			x.ok(err)
			late(x)
		}, eggs.Other},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				parent := x.dir
				x.dir = mkdir(t, x.wb, parent, "sub")
				x.put("a")
				x.put("b")
				time.Sleep(5 * time.Second) // the registration ends
				_, err := x.wb.Lookup(bg, parent, "sub")
				x.ok(err)
				x.ok(x.wb.Unlink(bg, x.dir, "a", 0))
				x.ok(x.wb.Unlink(bg, x.dir, "b", 0))
				x.wantDeferred(4)
				tc.then(x)
				if err := x.wb.Rmdir(bg, parent, "sub"); (err == nil) != (tc.want == eggs.Other) ||
					err != nil && eggs.KindOf(err) != tc.want {
					t.Errorf("rmdir: %v, want %v", err, tc.want)
				}
				x.ok(x.wb.Sync(bg))
				if _, err := x.other.Lookup(bg, parent, "sub"); (err == nil) != (tc.want == eggs.NotEmpty) {
					t.Errorf("another client's lookup: %v", err)
				}
			})
		})
	}
}

// TestParentTimesAfterTransaction: under an exclusive lease the parent's attributes stay cached after a mkdir and an
// rmdir, and are the shard's. A mkdir used to leave an mtime that lay in the future.
func TestParentTimesAfterTransaction(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		for _, change := range []func(){
			func() { mkdir(t, x.wb, x.dir, "sub") },
			func() { x.ok(x.wb.Rmdir(bg, x.dir, "sub")) },
		} {
			time.Sleep(time.Second) // the other client has not read it lately
			future := eggs.TimeOf(time.Now().Add(time.Hour))
			_, err := x.wb.SetAttr(bg, x.dir, client.SetAttr{Mtime: &future})
			x.ok(err)
			change()
			before := x.w.Count(wire.MethodShardQuery)
			cached, err := x.wb.Stat(bg, x.dir)
			x.ok(x.count(before, x.w.Count(wire.MethodShardQuery), err))
			stored, err := x.w.Client().Stat(bg, x.dir)
			if x.ok(err); cached.Mtime != stored.Mtime || cached.Ctime != stored.Ctime {
				t.Errorf("cached are %+v, and stored %+v", cached, stored)
			}
		}
	})
}

// TestRemoveAllJoinsUnlinks: files share their log entries. Hard links among them are still subtracted from their counts.
func TestRemoveAllJoinsUnlinks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const files = 300
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.Client()
		dir := mkdir(t, c, eggs.Root, "d")
		for i := range files {
			put(t, c, dir, fmt.Sprint(i), nil)
		}
		_, err := c.Link(bg, dir, "0", eggs.Root, "link")
		must(t, err)
		before := w.Count(wire.MethodShard)
		must(t, c.RemoveAll(bg, dir))
		if entries := w.Count(wire.MethodShard) - before; entries > files/20 {
			t.Errorf("%d files took %d log entries", files, entries)
		}
		if left, _, _, err := c.ReadDir(bg, dir, 0, 10, false); err != nil || len(left) > 0 {
			t.Errorf("still there: %v, %v", left, err)
		}
		if e, err := c.Lookup(bg, eggs.Root, "link"); err != nil || e.Attr.Links != 1 {
			t.Errorf("the other link is %+v, %v", e.Attr, err)
		}
	})
}
