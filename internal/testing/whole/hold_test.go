package whole

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRestoreHold: a cluster that was restored from an older backup erased blocks that a newer one needed. During the
// hold a removed file is not destroyed, and the status says why.
func TestRestoreHold(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		t, ctx := s.t, s.t.Context()
		s.Servers = s.Servers[:1]
		require.NoError(t, s.Begin())
		s.connect()
		c := s.client
		require.NoError(t, c.SetPolicy(ctx, eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
		w, err := c.Create(ctx, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
		require.NoError(t, err)
		_, err = w.Close(ctx)
		require.NoError(t, err)

		const hold = 4 * time.Minute
		_, err = c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{
			RetireAfterNs: -time.Now().Add(hold).UnixNano(),
		}}})
		require.NoError(t, err)
		require.NoError(t, c.Unlink(ctx, eggs.Root, "f", 0))
		for _, held := range []bool{true, false} {
			time.Sleep(hold * 3 / 4) // of the fake clock
			st, err := c.ClusterStatus(ctx)
			require.NoError(t, err)
			noted := strings.Contains(strings.Join(st.Notes, "\n"), "paused after a restore")
			if _, err := c.Stat(ctx, w.ID()); (err == nil) != held || noted != held {
				t.Errorf("held: %v; the removed file: %v; notes: %q", held, err, st.Notes)
			}
		}
	})
}
