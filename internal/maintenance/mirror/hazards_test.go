package mirror

import (
	"testing"

	"eggsfs/internal/testing/require"
)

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
