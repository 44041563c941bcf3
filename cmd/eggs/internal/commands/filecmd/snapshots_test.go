package filecmd

import (
	"context"
	"iter"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// versionsAt returns what snapshots lists for a path.
func versionsAt(ctx context.Context, c *client.Client, p string) (all []versionItem, err error) {
	err = listVersions(ctx, new(cli.Options), cli.ClusterTree(c), []string{p}, false, func(items iter.Seq[versionItem], _ []string) error {
		all = slices.Collect(items)
		return nil
	})
	return all, err
}

// nextMillisecond returns when the clock has passed the next full millisecond, to which snapshots rounds times up.
func nextMillisecond() {
	for next := time.Now().Truncate(time.Millisecond).Add(time.Millisecond); !time.Now().After(next); {
		runtime.Gosched()
	}
}

// TestSnapshotsAndUndelete: what snapshots prints can be given to --at, and undelete's exit codes say whether all, a
// part or nothing was restored.
func TestSnapshotsAndUndelete(t *testing.T) {
	ctx := t.Context()
	c := memcluster.New(t, memcluster.Config{}).Client()
	clitest.Write(t, c, eggs.Root, "f", "first")
	nextMillisecond()
	clitest.Write(t, c, eggs.Root, "f", "second")
	nextMillisecond()
	for _, name := range []string{"g", "h"} {
		clitest.Write(t, c, eggs.Root, name, name)
		require.NoError(t, c.Unlink(ctx, eggs.Root, name, 0))
	}

	items, err := versionsAt(ctx, c, "/f")
	if err != nil || len(items) != 2 || items[0].State != "replaced" || items[1].State != "current" || items[0].Size != 5 {
		t.Fatalf("%+v %v", items, err)
	}
	for _, i := range items {
		var at cli.TimeFlag
		require.NoError(t, at.Set(cli.FormatChangeTime(&i.Since)))
		a, err := c.At(at.Time).Walk(ctx, "/f")
		if err != nil || a.ID.String() != i.ID {
			t.Errorf("--at %s shows %v, %v; want %s", cli.FormatChangeTime(&i.Since), a.ID, err, i.ID)
		}
	}
	if items, err = versionsAt(ctx, c, "/"); err != nil || len(items) != 3 || items[1].State != "deleted" {
		t.Fatalf("%+v %v", items, err)
	}
	_, err = versionsAt(ctx, c, "/never")
	if cli.Report(err) != cli.ExitNotFound {
		t.Errorf("a name that never was: %v", err)
	}

	o := &cli.Options{Quiet: true, Output: "json"}
	for _, x := range []struct {
		say   string
		paths []string
		r     undelete.Options
		want  int
	}{
		{"one of two never was", []string{"/g", "/never"}, undelete.Options{DryRun: true}, cli.ExitPartly},
		{"it never was", []string{"/never"}, undelete.Options{}, cli.ExitNotFound},
		{"the name is taken", []string{"/f"}, undelete.Options{}, cli.ExitFailure},
		{"all is back", []string{"/g", "/h"}, undelete.Options{}, cli.ExitOK},
		{"it is there already", []string{"/g"}, undelete.Options{}, cli.ExitOK},
	} {
		if got := cli.Report(undeletePaths(ctx, o, cli.ClusterTree(c), x.paths, x.r, "")); got != x.want {
			t.Errorf("%s: exit code %d, want %d", x.say, got, x.want)
		}
	}
}

// TestUndeleteOfWhatIsThere: without -r a directory that is there is not searched, and undelete says so.
func TestUndeleteOfWhatIsThere(t *testing.T) {
	c := releases(t)
	var err error
	got := clitest.Capture(t, func() {
		err = undeletePaths(t.Context(), &cli.Options{}, cli.ClusterTree(c), []string{"/releases", "/releases/notes"}, undelete.Options{}, "")
	}, &os.Stderr)
	want := "/releases is there already; -r restores its deleted entries\n/releases/notes is there already\n" +
		"0 entries restored\n"
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// TestSnapshotsInRemovedDirectory: what undelete can restore, snapshots shows, by the same path.
func TestSnapshotsInRemovedDirectory(t *testing.T) {
	c := releases(t)
	require.NoError(t, remove(eggsfs.New(c), "/releases", true))
	for p, want := range map[string][]string{
		"/releases/notes":       {"/releases/notes"},
		"/current/notes":        {"/current/notes"},
		"/current/../notes":     {"/current/../notes"},
		"/releases/5":           {"/releases/5", "/releases/5/notes"},
		"/releases":             {"/releases", "/releases/5", "/releases/notes"},
		"/releases/5/../notes/": {"/releases/5/../notes"},
	} {
		items, err := versionsAt(t.Context(), c, p)
		var got []string
		for _, i := range items {
			if got = append(got, i.Path); i.State != "deleted" {
				t.Errorf("eggs snapshots %s: %+v", p, i)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("eggs snapshots %s: %q, %v; want %q", p, got, err, want)
		}
	}
	for _, p := range []string{"/releases/never", "/releases/never/f", "/releases/notes/f"} {
		if _, err := versionsAt(t.Context(), c, p); cli.ExitCode(err) != cli.ExitNotFound {
			t.Errorf("eggs snapshots %s: %v", p, err)
		}
	}
	memcluster.Mkdir(t, c, eggs.Root, "releases")
	if items, err := versionsAt(t.Context(), c, "/releases"); err != nil || len(items) != 1 || items[0].State != "deleted" {
		t.Errorf("of the directory that had the name before is shown %+v %v", items, err)
	}
	require.NoError(t, c.Rmdir(t.Context(), eggs.Root, "releases"))
	clitest.Write(t, c, eggs.Root, "releases", "a file has the name now")
	if items, err := versionsAt(t.Context(), c, "/releases/notes"); err != nil || len(items) != 1 {
		t.Errorf("%+v %v", items, err)
	}
}
