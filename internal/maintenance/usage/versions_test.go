package usage_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// countedRetained is counted for old versions that share nothing, and includes removed directories.
func countedRetained(t *testing.T, c *client.Client, dir eggs.InodeID) (bytes int64) {
	t.Helper()
	stat := func(id eggs.InodeID) client.Attr {
		a, err := c.Stat(t.Context(), id)
		require.NoError(t, err)
		return a
	}
	list := &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: uint64(dir)}}
	answer, err := c.Query(t.Context(), &wire.ShardQuery{Shard: uint32(dir.Shard()), Query: list})
	require.NoError(t, err)
	children := map[eggs.InodeID]bool{}
	for _, e := range answer.GetListSnapshots().Edges {
		if id := eggs.InodeID(e.Target); id.IsDir() && stat(id).LastOwner == dir {
			children[id] = true
		} else if e.Owned && !e.Current {
			bytes += stat(id).Size
		}
	}
	live, err := c.Subdirectories(t.Context(), dir)
	require.NoError(t, err)
	for _, e := range live {
		children[e.Target] = true
	}
	for id := range children {
		bytes += countedRetained(t, c, id)
	}
	if got := stat(dir).Retained; got != bytes {
		t.Errorf("directory %v says that it retains %d bytes; a walk counts %d", dir, got, bytes)
	}
	return bytes
}

// TestRetainedFollowsItsOwner begins with old versions that protocol 26 has written.
func TestRetainedFollowsItsOwner(t *testing.T) {
	needs.Time(t)
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{Protocol: wire.RetainedVersion - 1}, memcluster.Policy(time.Hour, 0))
	ctx := t.Context()
	mkdir := func(dir eggs.InodeID, name string) eggs.InodeID {
		memcluster.Apart(t, c, dir)
		return memcluster.Mkdir(t, c, dir, name)
	}
	ann, bob := mkdir(eggs.Root, "ann"), mkdir(eggs.Root, "bob")
	after := func(what string, err error, ofAnn, ofBob int64) {
		t.Helper()
		require.NoError(t, err)
		reportAll(t, c)
		homes, err := c.Subdirectories(ctx, eggs.Root)
		require.NoError(t, err)
		for _, e := range homes {
			if want := map[string]int64{"ann": ofAnn, "bob": ofBob}[e.Name]; e.Attr.Retained != want {
				t.Fatalf("after %s, %s retains %d bytes, want %d", what, e.Name, e.Attr.Retained, want)
			}
		}
		memcluster.Check(t, c)
	}
	job := mkdir(ann, "job")
	deep := mkdir(job, "deep")
	for range 1100 { // more than one step of the scan
		memcluster.Put(t, c, deep, "f", 10)
	}
	memcluster.Empty(t, c, ann)
	limit := &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 12_000}}
	w.Protocol = wire.MaxVersion
	w.Publish()
	c = w.Client()
	after("the upgrade", c.SetPolicy(ctx, bob, limit, 0), 11_000, 0)
	after("a restore elsewhere", c.ResurrectDir(ctx, job, bob, "job"), 0, 11_000)

	memcluster.Put(t, c, ann, "f", 2000)
	if err := w.Client().Rename(ctx, ann, "f", bob, "f", false); eggs.KindOf(err) != eggs.Quota {
		t.Errorf("a move beyond the limit: %v", err)
	}
	after("a move", c.Rename(ctx, bob, "job", ann, "job", false), 11_000, 0)

	linked, err := c.Link(ctx, ann, "f", bob, "f")
	require.NoError(t, err)
	memcluster.Put(t, c, linked.Anchor, eggs.AnchorName, 300)
	after("a new version of a linked file", nil, 13_000, 0)
	after("the removal of its first link", c.Unlink(ctx, ann, "f", 0), 11_000, 2000)
	require.NoError(t, c.Unlink(ctx, bob, "f", 0))
	_, err = gc.NewCollector(gc.Config{Client: c}).CollectAll(ctx) // which sends ForgetLink
	after("the removal of its last link", err, 11_000, 2300)

	for range 3 {
		w.Advance(2 * time.Hour)
		_, err = gc.NewCollector(gc.Config{Client: c}).CollectAll(ctx)
		require.NoError(t, err)
	}
	after("their retention", nil, 0, 0)
}

// TestLinkedEnvironmentsRetainNothing: 'cp -al pkgs env; rm -r env' counted the size of pkgs each time, and locked a home.
func TestLinkedEnvironmentsRetainNothing(t *testing.T) {
	needs.Time(t)
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	ctx := t.Context()
	retains := func(when string, want int64) {
		t.Helper()
		reportAll(t, c)
		root, err := c.Stat(ctx, eggs.Root)
		require.NoError(t, err)
		if root.Retained != want {
			t.Fatalf("%s: %d bytes are retained, want %d", when, root.Retained, want)
		}
	}
	collect := func() {
		_, err := gc.NewCollector(gc.Config{Client: c}).CollectAll(ctx)
		require.NoError(t, err)
	}
	pkgs := memcluster.Mkdir(t, c, eggs.Root, "pkgs")
	memcluster.Put(t, c, pkgs, "f", 5000)
	for i := range 15 {
		memcluster.Apart(t, c, pkgs)
		env := memcluster.Mkdir(t, c, eggs.Root, "env")
		_, err := c.Link(ctx, pkgs, "f", env, "f")
		require.NoError(t, err)
		require.NoError(t, c.Unlink(ctx, env, "f", 0))
		require.NoError(t, c.Rmdir(ctx, eggs.Root, "env"))
		retains(fmt.Sprint("after environment ", i), 0)
	}
	collect()
	retains("after a collection", 0)
	require.NoError(t, c.Unlink(ctx, pkgs, "f", 0))
	collect()
	retains("after the last name", 5000)
	memcluster.Check(t, c)
}
