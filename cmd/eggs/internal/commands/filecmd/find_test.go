package filecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestFindWide: a tree that is wider and deeper than there are walkers is found as a whole, each path once.
func TestFindWide(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	want := []string{"/"}
	var fill func(dir eggs.InodeID, at string, depth int)
	fill = func(dir eggs.InodeID, at string, depth int) {
		for i := range 5 {
			name := fmt.Sprint(i)
			sub := memcluster.Mkdir(t, c, dir, name)
			if want = append(want, fspath.Join(at, name)); depth > 1 {
				fill(sub, fspath.Join(at, name), depth-1)
			}
		}
	}
	fill(eggs.Root, "/", 3)
	var err error
	got := strings.Fields(clitest.CaptureOutput(t, func() {
		err = (&finder{c: c, tests: &findTests{maxDepth: 9}}).find(t.Context(), []string{"/"})
	}))
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v: %d paths, want %d", err, len(got), len(want))
	}
}

// removingTree removes its snapshot after the first listing.
type removingTree struct {
	client.API
	remove func()
}

func (r removingTree) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	[]client.Entry, eggs.InodeID, bool, error,
) {
	defer r.remove()
	return r.API.ReadDir(ctx, dir, after, limit, attrs)
}

// TestSnapshotRemovedDuringWalk: get and find skip what is deleted meanwhile, but fail if that is their snapshot.
func TestSnapshotRemovedDuringWalk(t *testing.T) {
	c, ctx := memcluster.New(t, memcluster.Config{}).Client(), t.Context()
	fsys := eggsfs.New(c)
	for name, walk := range map[string]func(tree client.API) error{
		"get": func(tree client.API) error {
			get, err := transfer.NewGet(eggsfs.NewView(tree), tree, []string{"/d"}, t.TempDir(), true)
			require.NoError(t, err)
			_, err = runCopy(ctx, &cli.Options{Quiet: true}, copyFlags{}, 1, get.Run)
			return err
		},
		"find": func(tree client.API) error {
			f := &finder{tests: &findTests{maxDepth: 9}}
			work, failed := cli.FailuresIn(ctx)
			f.failed = failed
			f.walk(work, slices.Values([]treewalk.Dir{{View: tree, ID: client.RootOf(tree), Path: "/d"}}))
			return failed.End(work, 1, nil)
		},
	} {
		require.NoError(t, errors.Join(fsys.MkdirAll("d/sub", 0o755), fsys.WriteFile("d/f", []byte("x"), 0o644)))
		dir, err := c.Walk(ctx, "/d")
		require.NoError(t, err)
		snapshot, err := c.MakeSnapshot(ctx, dir.ID, "a", client.SnapshotOptions{})
		require.NoError(t, err)
		require.NoError(t, remove(fsys, "/d", true))
		tree, err := c.AtSnapshot(ctx, "/d", "a")
		require.NoError(t, err)
		out := clitest.CaptureOutput(t, func() {
			err = walk(removingTree{tree, sync.OnceFunc(func() {
				require.NoError(t, c.RemoveSnapshot(ctx, snapshot))
				purge := gc.NewCollector(gc.Config{Client: c}).NewPurge()
				defer purge.Close()
				_, err := purge.Collect(ctx, eggs.Root, "d")
				require.NoError(t, err)
			})})
		})
		if !errors.Is(err, client.ErrSnapshotRemoved) || cli.ExitCode(err) != cli.ExitFailure {
			t.Errorf("%s: %v; it printed %s", name, err, out)
		}
	}
}
