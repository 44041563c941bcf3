package client_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestRemoveAll: two clients remove one tree at the same time. The tree is wider and deeper than a client has slots.
// Neither client waits for itself, nor fails because the other removed something.
func TestRemoveAll(t *testing.T) {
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
