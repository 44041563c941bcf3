package space

import (
	"errors"
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestExclusive: a file counts once, and only for the sets that have all its snapshots.
func TestExclusive(t *testing.T) {
	w, admin := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	ctx, root := t.Context(), memcluster.MakeVolume(t, admin, eggs.Root, "v", nil)
	c := w.ConfinedClient(root, client.Options{})
	dir := memcluster.Mkdir(t, c, root, "d")
	for name, size := range map[string]int{"first": 1, "both": 10, "live": 100, "named": 1000} {
		memcluster.Put(t, c, dir, name, size)
	}
	for _, name := range []string{"first", "named"} {
		_, err := c.Link(ctx, dir, name, root, name)
		require.NoError(t, err)
	}
	var all []client.NamedSnapshot
	snapshot := func(of eggs.InodeID) {
		s, err := c.MakeSnapshot(ctx, of, fmt.Sprint("s", len(all)), client.SnapshotOptions{})
		require.NoError(t, err)
		all = append(all, s)
	}
	snapshot(memcluster.Mkdir(t, c, root, "unrelated"))
	snapshot(root)
	require.NoError(t, errors.Join(c.Unlink(ctx, dir, "first", 0), c.Unlink(ctx, root, "first", 0)))
	snapshot(root)
	require.NoError(t, errors.Join(c.Rename(ctx, dir, "live", root, "live", false), c.Unlink(ctx, dir, "both", 0),
		c.Unlink(ctx, dir, "named", 0), c.Rmdir(ctx, root, "d")))
	sets := [][]client.NamedSnapshot{all[:1], all[1:2], all[2:], all[1:]}
	check := func(what string, c *client.Client) {
		if got, err := Exclusive(ctx, c, sets); err != nil || fmt.Sprint(got) != "[{0 0} {1 1} {0 0} {2 11}]" {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
	check("the cluster key", admin)
	check("a confined key", c)
	require.NoError(t, c.RemoveSnapshot(ctx, all[1]))
	if _, err := Exclusive(ctx, c, sets); !errors.Is(err, client.ErrSnapshotRemoved) {
		t.Errorf("a removed snapshot gives %v", err)
	}
}
