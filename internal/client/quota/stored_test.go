package quota

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestStored: the limit stored counts what the client has written since the last sum, but no byte twice, no shared
// byte, and nothing for ever. Replacing a file frees nothing.
func TestStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		report := Report{Dir: eggs.Root, MaxStored: 100, IsVolume: true}
		cs := NewCaches(Source{
			Fetch: func(context.Context, eggs.InodeID) (Report, error) { return report, nil },
			Go:    func(f func(context.Context)) bool { f(t.Context()); return true },
		}, 1)
		var f File
		f.Move([]*Cache{cs.Update(report, Usage{})})
		resize := func(size int64) error { return f.Resize(t.Context(), size, func(u Usage) Usage { return u }) }
		refused := func(why string, size int64) {
			t.Helper()
			if err := resize(size); eggs.KindOf(err) != eggs.Quota {
				t.Errorf("%s: got %v, want Quota", why, err)
			}
		}
		require.NoError(t, resize(60))
		refused("the sum lags", 101)
		report.Stored = 60 // the open file's own spans
		time.Sleep(MaxAge)
		require.NoError(t, resize(90))
		f.Share(90, 500)
		require.NoError(t, resize(590))
		require.NoError(t, resize(600))
		refused("beyond the shared bytes", 601)

		f.Linked(600) // and it is deleted and collected, so that the sum stays the same
		refused("the next version", 601)
		time.Sleep(2 * storedLag)
		require.NoError(t, resize(640))

		f.Rebase(640)
		report.Stored = 100
		time.Sleep(MaxAge)
		refused("a smaller version in a full volume", 10)
	})
}
