package gc_test

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// describeTree returns the attributes and the content of everything below a directory, by path.
func describeTree(t *testing.T, c client.API, dir eggs.InodeID, path string) map[string]string {
	t.Helper()
	ctx, all := context.Background(), map[string]string{}
	for e, err := range client.Entries(ctx, c, dir) {
		require.NoError(t, err)
		a, err := c.Stat(ctx, e.Target)
		require.NoError(t, err)
		var content []byte
		if a.ID.IsDir() {
			maps.Copy(all, describeTree(t, c, a.ID, path+"/"+e.Name))
		} else {
			content = testtree.Read(t, c, a.ID)
		}
		all[path+"/"+e.Name] = fmt.Sprint(a.ID, a.Mode, a.UID, a.Mtime, a.Ctime, a.Links, a.Xattrs, eggs.NameHash(string(content)))
	}
	return all
}

// TestSnapshotOutlivesItsTree: a snapshot stays the same while its files are changed, moved out of the tree, deleted and
// purged. It retains nothing outside its tree, and nothing is left after its removal.
func TestSnapshotOutlivesItsTree(t *testing.T) {
	needs.Time(t)
	ctx := context.Background()
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	data, scratch := memcluster.Mkdir(t, c, eggs.Root, "data"), memcluster.Mkdir(t, c, eggs.Root, "scratch")
	memcluster.Apart(t, c, eggs.Root)
	sub := memcluster.Mkdir(t, c, data, "sub")
	for _, name := range []string{"replaced", "moved", "renamed", "linked"} {
		memcluster.Put(t, c, data, name, 100_000)
	}
	changed := memcluster.Put(t, c, sub, "changed", 100_000)
	outside := memcluster.Put(t, c, scratch, "outside", 100_000)
	_, err := c.Link(ctx, data, "linked", sub, "link")
	require.NoError(t, err)
	want := describeTree(t, c, data, "")
	s, err := c.MakeSnapshot(ctx, data, "before", client.SnapshotOptions{})
	require.NoError(t, err)

	mode := uint32(0o400)
	_, err = c.SetAttr(ctx, changed, client.SetAttr{Mode: &mode})
	require.NoError(t, err)
	memcluster.Put(t, c, data, "replaced", 10)
	_, err = c.Link(ctx, data, "moved", scratch, "late link")
	require.NoError(t, err)
	require.NoError(t, c.Rename(ctx, data, "moved", scratch, "moved", false))
	require.NoError(t, c.Rename(ctx, data, "renamed", data, "other", false))
	require.NoError(t, c.Rename(ctx, data, "sub", scratch, "sub", false))
	memcluster.Empty(t, c, eggs.Root)
	g := gc.NewCollector(gc.Config{Client: c})
	if r, err := g.CollectNow(ctx, 0, ""); eggs.KindOf(err) != eggs.Permission || !r.Retained {
		t.Errorf("the purge does not report what it has left: %v, %v", r, err)
	}
	_, err = g.CollectAll(ctx)
	require.NoError(t, err)
	if got := describeTree(t, c.InSnapshot(s), data, ""); !maps.Equal(got, want) {
		t.Errorf("the snapshot shows\n%v\ninstead of\n%v", got, want)
	}
	if _, err := c.Stat(ctx, outside); eggs.KindOf(err) != eggs.NotExist {
		t.Errorf("a file outside the tree is retained: %v", err)
	}
	memcluster.Check(t, c)

	require.NoError(t, c.RemoveSnapshot(ctx, s))
	_, err = g.CollectAll(ctx)
	require.NoError(t, err)
	w.NothingLeft(c)
	if _, err := c.InSnapshot(s).Lookup(ctx, data, "replaced"); eggs.KindOf(err) != eggs.Stale {
		t.Errorf("a lookup in the removed snapshot: %v", err)
	}
}
