package users

import (
	"log/slog"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestSecretsAreMarked: reader keys could read the accounts. A new one has the mark from its start, and MarkSecrets
// adds it to the current, replaced and removed ones of earlier releases, also where only a snapshot retains them.
func TestSecretsAreMarked(t *testing.T) {
	for _, keep := range []time.Duration{0, time.Hour} {
		_, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(keep, 0))
		s, ctx, log := New(c, "/"), t.Context(), slog.New(slog.DiscardHandler)
		isMarked := func(id eggs.InodeID) bool {
			a, err := c.Stat(ctx, id)
			require.NoError(t, err)
			return a.Xattrs[fileattr.Secret] != nil
		}
		s.MarkSecrets(ctx, log) // it returns although there is no directory yet
		require.NoError(t, s.Add(ctx, User{Access: "new", Secret: "long enough"}))
		added, err := c.Walk(ctx, "/.eggss3/users/new")
		require.NoError(t, err)
		if !isMarked(added.ID) {
			t.Error("a new account is not marked")
		}

		dir, err := s.makeFolder(ctx)
		require.NoError(t, err)
		old := map[string]eggs.InodeID{
			"replaced": memcluster.Put(t, c, dir, "ann", 100), "removed": memcluster.Put(t, c, dir, "bob", 100),
		}
		_, err = c.MakeSnapshot(ctx, eggs.Root, "before", client.SnapshotOptions{})
		require.NoError(t, err)
		old["current"] = memcluster.Put(t, c, dir, "ann", 100)
		require.NoError(t, s.Remove(ctx, "bob"))
		s.MarkSecrets(ctx, log)
		for what, id := range old {
			if !isMarked(id) {
				t.Errorf("with a retention of %v, the %s account is not marked", keep, what)
			}
		}
	}
}
