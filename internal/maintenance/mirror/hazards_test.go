package mirror

import (
	"testing"

	"eggsfs/internal/testing/require"
)

// resync runs a round with Resync, and checks that it has saved the replica's last round.
func (s *site) resync(cfg Config) Report {
	s.Helper()
	want := describe(s.T, named(s.T, s.c, s.root, s.record().Base))
	cfg.Resync = true
	m := s.start(cfg)
	report := s.round(m)
	s.expect("the saved tree", describe(s.T, named(s.T, s.c, s.root, report.Saved[0])), want...)
	next := s.round(m)
	s.expect("saved by the next round", next.Saved)
	s.expect("the replica's rounds", s.snapshots(roundPrefix), next.Name)
	return report
}

// TestRemovedBucket: what a gateway has left in a former source does not block a round or a rollback.
func TestRemovedBucket(t *testing.T) {
	onSites(t, func(a, b *site) {
		bucket := func(name string) {
			a.mkdir(name)
			a.mkdir(name + "/.eggss3-uploads")
			a.put(name+"/.eggss3-uploads/part", "x")
		}
		a.put("f", "x")
		bucket("old")
		b.round(b.start(b.config(a)))
		bucket("new")
		b.promote()
		require.NoError(b, b.c.Rmdir(b.Context(), b.root, "old"))
		a.follow("/")
		cfg := a.config(b)
		cfg.Rollback = true
		_, err := a.start(cfg).Round(a.Context())
		require.NoError(a, err)
		if got := list(a.T, a.live()); got["f"] == nil || got["old"] != nil || got["new"] != nil {
			a.Errorf("the replica has %v", got)
		}
	})
}
