package repair_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRewriteOfLinks: the versions of a file with hard links are rewritten once, if the paths have all of its names and
// their policies agree. They stay within reach when the names are removed, and when the directories no longer
// retain them.
func TestRewriteOfLinks(t *testing.T) {
	w, c := newLargeWorld(t)
	require.NoError(t, c.SetPolicy(bg, eggs.Root, &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour)}, Versions: &wire.VersionsPolicy{Deletable: true},
	}, 0))
	keep, scratch := memcluster.Mkdir(t, c, eggs.Root, "keep"), memcluster.Mkdir(t, c, eggs.Root, "scratch")
	old := memcluster.Put(t, c, keep, "f", 1<<16)
	file, err := c.Link(bg, keep, "f", scratch, "g")
	require.NoError(t, err)
	current := memcluster.Put(t, c, file.Anchor, eggs.AnchorName, 1<<16)

	setParity(t, c, scratch, 7, 2)
	_, failed := predictedRewrite(t, c, "/scratch")
	wantFailed(t, failed, "hard links outside the given paths", "/scratch/g")
	_, failed = predictedRewrite(t, c, "/")
	wantFailed(t, failed, "/keep/f and /scratch/g are hard links", "/keep/f")
	wantParity(t, c, "4+2", old, current)

	rewriteTo := func(d, p uint32, want string, paths ...string) {
		t.Helper()
		for _, dir := range []eggs.InodeID{eggs.Root, keep, scratch} {
			setParity(t, c, dir, d, p)
		}
		stats, failed := predictedRewrite(t, c, paths...)
		if wantFailed(t, failed, ""); stats.Spans != 2 {
			t.Errorf("%+v, want 2 spans", stats)
		}
		wantParity(t, c, want, old, current)
	}
	rewriteTo(7, 2, "7+2", "/keep/f", "/scratch")
	require.NoError(t, c.Unlink(bg, keep, "f", 0))
	require.NoError(t, c.Unlink(bg, scratch, "g", 0))
	rewriteTo(3, 2, "3+2", "/keep", "/scratch")
	deleteRemovedLink(t, c, keep, "f")
	deleteRemovedLink(t, c, scratch, "g")
	rewriteTo(5, 2, "5+2", "/")
	memcluster.Check(t, w.Client())
}

func deleteRemovedLink(t *testing.T, c *client.Client, dir eggs.InodeID, name string) {
	t.Helper()
	edges, err := history.Of(c).Edges(bg, dir, name, 0)
	require.NoError(t, err)
	for _, e := range edges {
		if e.Target != 0 {
			require.NoError(t, history.Of(c).DeleteVersion(bg, e, history.Conditions{}))
		}
	}
}
