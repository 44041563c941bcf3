//go:build grow

package mirror

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestVerifyOutlivesItsRound: Verify goes on in later rounds, finds renamed directories there, and compares each file
// of a directory of several pages once.
func TestVerifyOutlivesItsRound(t *testing.T) {
	onSites(t, func(a, b *site) {
		const files = pageEntries + 100
		a.mkdir("d")
		dir := a.mkdir("d/sub")
		a.mkdir("gone")
		for i := range files {
			a.write(a.Context(), dir, fmt.Sprint(i), "x", client.CreateOptions{})
		}
		a.put("unreadable", large("x"))
		a.failDisks(eggs.E("test", eggs.IO, ""))
		m := b.start(b.config(a))
		_, err := m.Round(b.Context())
		require.NoError(b, err)
		a.failDisks(nil)
		report, err := Verify(b.Context(), b.config(a), func(Difference) { // after the first level
			require.NoError(a, a.c.Rename(a.Context(), a.root, "d", a.root, "moved", false))
			require.NoError(a, a.c.Rmdir(a.Context(), a.root, "gone"))
			b.round(m)
		})
		if err != nil || report.Rounds != 2 || report.Files != files || report.Differences != 1 ||
			report.Base != b.record().Base {
			b.Fatalf("got %+v, %v", report, err)
		}
	})
}
