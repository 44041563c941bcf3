package health

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestNearQuotaNote: the status showed nothing of a home at 99 % of its quota. Only readers with a key learn which.
func TestNearQuotaNote(t *testing.T) {
	in := Input{Map: &wire.Routes{}, Nodes: []*wire.NodeStatus{
		{Id: 1, NearQuota: &wire.QuotaSummary{Count: 1, Fullest: []*wire.QuotaUsage{{Dir: 7, Bytes: 9, MaxBytes: 10}}}},
		{Id: 2, NearQuota: &wire.QuotaSummary{Count: 30, Fullest: []*wire.QuotaUsage{{Dir: 8, Files: 1, MaxFiles: 1}}}},
		{Id: 3}, // of the release before
	}}
	if near := NearQuota(in.Nodes); near.Fullest[0].Dir != 8 || !slices.Equal(Directories(in.Nodes), []uint64{7, 8}) {
		t.Errorf("the fullest: %v", near)
	}
	for i, n := range in.Nodes {
		in.Nodes[i] = Public(n)
	}
	if dirs := Directories(in.Nodes); len(dirs) > 0 {
		t.Errorf("the page would look up %v", dirs)
	}
	if notes := strings.Join(Diagnose(in).Notes, "\n"); !strings.Contains(notes, "90 % used in 31 directories") {
		t.Errorf("the notes: %s", notes)
	}
}
