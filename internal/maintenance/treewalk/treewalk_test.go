package treewalk_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestBelow: each inode is visited once, under the name that keeps it, and a directory that is removed during the walk
// is not an error.
func TestBelow(t *testing.T) {
	ctx := t.Context()
	_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	removed, racing := memcluster.Mkdir(t, c, eggs.Root, "removed"), memcluster.Mkdir(t, c, eggs.Root, "racing")
	memcluster.Put(t, c, removed, "f", 1)
	for _, name := range []string{"replaced", "replaced", "old"} {
		memcluster.Put(t, c, eggs.Root, name, 1)
	}
	require.NoError(t, c.Rename(ctx, eggs.Root, "old", eggs.Root, "new", false))
	memcluster.Empty(t, c, removed)
	require.NoError(t, c.Rmdir(ctx, eggs.Root, "removed"))
	for _, x := range []struct {
		snapshots bool
		want      string
	}{
		{false, "/new false, /racing false, /replaced false"},
		{true, "/new false, /racing true, /removed true, /removed/f true, /replaced false, /replaced true"},
	} {
		var got []string
		w := treewalk.Walker{Client: c, Snapshots: x.snapshots, Visit: func(e treewalk.Entry) error {
			if got = append(got, fmt.Sprint(e.Path, " ", e.Snapshot)); e.ID == racing && !e.Snapshot {
				return c.Rmdir(ctx, eggs.Root, "racing")
			}
			return nil
		}}
		require.NoError(t, w.Below(ctx, eggs.Root, "/"))
		if slices.Sort(got); strings.Join(got, ", ") != x.want {
			t.Errorf("with snapshots %t: %q, want %s", x.snapshots, got, x.want)
		}
	}
}
