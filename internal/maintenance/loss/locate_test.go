package loss

import (
	"errors"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestLocate: the recorded directories give the paths that a walk gives, or the survey walks.
func TestLocate(t *testing.T) {
	w, admin := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(time.Hour, 0))
	ctx, root := t.Context(), memcluster.MakeVolume(t, admin, eggs.Root, "v", nil)
	c := w.ConfinedClient(root, client.Options{})
	survey := func(c *client.Client) *Survey {
		s, err := NewSurvey(ctx, c)
		require.NoError(t, err)
		return s
	}
	lose := func(dir eggs.InodeID, name string) eggs.InodeID {
		id := memcluster.Put(t, admin, dir, name, 100_000)
		w.LoseContent(admin, id, true)
		return id
	}
	foreign := lose(eggs.Root, "foreign")
	if survey(c).Any() || !survey(admin).Any() {
		t.Fatal("only the cluster key must learn of a lost file outside the volume")
	}
	a := memcluster.Mkdir(t, c, root, "a")
	memcluster.Apart(t, c, a)
	b := memcluster.Mkdir(t, c, a, "b")
	for _, name := range []string{"moved", "linked", "early", "late", "stray"} {
		lose(a, name)
	}
	_, err := c.Link(ctx, a, "linked", b, "link")
	require.NoError(t, errors.Join(err, c.Rename(ctx, a, "moved", b, "moved", false), c.Unlink(ctx, a, "early", 0)))
	made, err := c.MakeSnapshot(ctx, root, "s", client.SnapshotOptions{})
	require.NoError(t, errors.Join(err, c.Rename(ctx, a, "late", b, "late", false), c.Unlink(ctx, b, "late", 0)))
	check := func(view client.API, top eggs.InodeID, walks bool, want string) {
		t.Helper()
		s := survey(c)
		_, unlocated := s.locate(ctx, view, top)
		got, err := s.Paths(ctx, view, top)
		if err != nil || strings.Join(got, " ") != want || walks != (s.needsWalk || unlocated != nil) {
			t.Errorf("got %q, %v; want %s. Without a walk: %v", got, err, want, unlocated)
		}
	}
	check(c, root, false, "a/b/link a/b/moved a/linked a/stray")
	check(c, b, false, "link moved")
	check(c.InSnapshot(made), a, false, "b/link b/moved late linked stray")
	far := memcluster.Mkdir(t, c, b, "far") // a shard records the moves of its own files
	w.MoveAsReleased(a, "stray", far, "stray")
	check(c, b, true, "far/stray link moved")

	source, err := admin.Stat(ctx, foreign)
	require.NoError(t, err)
	copied, err := admin.CreateCopy(ctx, &source, b, "copy", client.CreateOptions{})
	require.NoError(t, err)
	_, err = copied.Close(ctx)
	require.NoError(t, errors.Join(err, c.Rename(ctx, far, "stray", a, "stray", false)))
	check(c, b, true, "copy link moved")
}
