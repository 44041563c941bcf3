package repair_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestRewriteKeepsSnapshots: a client moved the files of a held snapshot to a directory without parity, and the rewrite
// of that directory took the parity from the snapshot. Here each file takes another way out of /data.
func TestRewriteKeepsSnapshots(t *testing.T) {
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	data, scratch := memcluster.Mkdir(t, c, eggs.Root, "data"), memcluster.Mkdir(t, c, eggs.Root, "scratch")
	put := func(dir eggs.InodeID, name string) eggs.InodeID { return memcluster.Put(t, c, dir, name, 2<<16) }
	move := func(name string) { require.NoError(t, c.Rename(bg, data, name, scratch, name, true)) }
	link := func(name string) eggs.InodeID {
		a, err := c.Link(bg, data, name, scratch, name)
		require.NoError(t, err)
		return a.Anchor
	}
	kept := []eggs.InodeID{put(data, "copied"), put(memcluster.Mkdir(t, c, data, "dir"), "f")}
	free := []eggs.InodeID{put(scratch, "outside"), put(data, "replaced")}
	for name := range strings.FieldsSeq("stays replaced moved deleted undeleted linked-before linked-after changed") {
		kept = append(kept, put(data, name))
	}
	link("linked-before")
	changed := link("changed")
	snapshot, err := c.MakeSnapshot(bg, data, "keep", client.SnapshotOptions{})
	require.NoError(t, err)

	free = append(free, put(data, "new"), put(data, "replaced"), put(changed, eggs.AnchorName))
	copyOf(t, c, kept[0], scratch, "copy")
	link("linked-after")
	for _, name := range []string{"dir", "moved", "deleted", "undeleted"} {
		move(name)
	}
	for _, name := range []string{"linked-before", "linked-after", "copied"} {
		require.NoError(t, c.Unlink(bg, data, name, 0))
	}
	require.NoError(t, c.Unlink(bg, scratch, "deleted", 0))
	require.NoError(t, c.Unlink(bg, scratch, "undeleted", 0))
	versions, err := c.AllVersions(bg, scratch, "undeleted")
	require.NoError(t, err)
	require.NoError(t, c.Undelete(bg, scratch, versions[0], "back", false))

	setParity(t, c, eggs.Root, 1, 0)
	for _, p := range []string{"/scratch", "/data"} {
		predictedRewrite(t, c, p)
		wantParity(t, c, "4+2", kept...)
	}
	_, failed := predictedRewrite(t, c, "/")
	for p, err := range failed {
		if !strings.Contains(err.Error(), "the snapshot keep") {
			t.Errorf("%s: %v", p, err)
		}
	}
	if got := fmt.Sprint(failed["/scratch/dir/f"]); !strings.Contains(got, "from 4+2 to 1+0") {
		t.Errorf("the file of the moved directory: %s", got)
	}
	wantParity(t, c, "4+2", kept...)
	wantParity(t, c, "1+0", free...)

	rewriteTo := func(d, p uint32, weaken bool) {
		t.Helper()
		setParity(t, c, eggs.Root, d, p)
		_, failed := rewrite(t, repair.RewriteConfig{Client: c, WeakenSnapshots: weaken}, "/")
		wantFailed(t, failed, "")
		wantParity(t, c, fmt.Sprint(d, "+", p), kept...)
	}
	rewriteTo(3, 3, false)
	rewriteTo(2, 1, true)
	require.NoError(t, c.RemoveSnapshot(bg, snapshot))
	rewriteTo(1, 0, false)
}

// TestRewriteSeesChangesDuringWalk: a snapshot that is created after a file was listed protects it, even if the file
// then leaves the edge by which it was found.
func TestRewriteSeesChangesDuringWalk(t *testing.T) {
	for _, moves := range []bool{false, true} {
		_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
		first, second := memcluster.Mkdir(t, c, eggs.Root, "first"), memcluster.Mkdir(t, c, eggs.Root, "second")
		other := memcluster.Mkdir(t, c, eggs.Root, "other")
		file := memcluster.Put(t, c, first, "f", 2<<16)
		copyOf(t, c, file, first, "copy") // files that share spans are processed after the walk
		memcluster.Put(t, c, second, "fails", 2<<16)
		setParity(t, c, first, 1, 0)
		setParity(t, c, second, 10, 4)
		meanwhile := func(p string, _ bool, _ error) {
			if p != "/second/fails" {
				return
			}
			root := first
			if moves {
				root = other
				require.NoError(t, c.Rename(bg, first, "f", other, "f", true))
			}
			_, err := c.MakeSnapshot(bg, root, "late", client.SnapshotOptions{})
			require.NoError(t, err)
		}
		r := repair.NewRewriter(newWorker(c), repair.RewriteConfig{Client: c, Failed: meanwhile})
		r.RunAll(bg, []string{"/first", "/second"})
		wantParity(t, c, "4+2", file)
	}
}
