package quota

import (
	"context"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestLinkDuringRefresh: a file that is linked after the shard has answered a refresh stays counted. The answer reset
// the count, so a write was accepted whose close then failed.
func TestLinkDuringRefresh(t *testing.T) {
	report := Report{Dir: eggs.Root, MaxBytes: 100}
	var first, second File
	cs := NewCaches(Source{
		Fetch: func(context.Context, eggs.InodeID) (Report, error) { return report, nil },
		Go:    func(func(context.Context)) bool { return true },
	}, 1)
	quotas, nothing := []*Cache{cs.Update(report, Usage{})}, func(Usage) Usage { return Usage{} }
	first.Move(quotas)
	second.Move(quotas)
	require.NoError(t, first.Resize(t.Context(), 60, nothing))

	before, answer := cs.Linked(eggs.Root), report
	first.Linked(60)
	report.Used.Bytes = 60
	cs.Update(answer, before)

	if err := second.Resize(t.Context(), 41, nothing); eggs.KindOf(err) != eggs.Quota {
		t.Errorf("41 bytes beside 60: %v, want Quota", err)
	}
	require.NoError(t, second.Resize(t.Context(), 40, nothing))
}
