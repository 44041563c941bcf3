package wire

import (
	"math"
	"testing"
)

// TestIsNearLimit: the threshold is nine tenths exactly, also for the smallest and the largest limits.
func TestIsNearLimit(t *testing.T) {
	thresholds := map[uint64]uint64{1: 1, 9: 9, 10: 9, 11: 10, 1000: 900, math.MaxUint64: 16602069666338596454}
	for limit, first := range thresholds {
		if IsNearLimit(first-1, limit) || !IsNearLimit(first, limit) {
			t.Errorf("%d is not the first usage that is near %d", first, limit)
		}
	}
	if IsNearLimit(1, 0) {
		t.Error("0 is a limit")
	}
}

// TestQuotaSummary: a summary counts all directories, and keeps only the fullest by either limit.
func TestQuotaSummary(t *testing.T) {
	const dirs = 1000
	var all QuotaSummary
	for i := range uint64(dirs) {
		used := i * 7 % dirs
		u := &QuotaUsage{Dir: used, Bytes: used, MaxBytes: dirs, Files: 1, MaxFiles: dirs * 2}
		if i%2 == 0 {
			u = &QuotaUsage{Dir: used, Bytes: dirs, Files: used, MaxFiles: dirs}
		}
		all.Add(1, u)
	}
	if all.Count != dirs || len(all.Fullest) != MaxFullestQuotas {
		t.Fatalf("it counts %d, and names %d", all.Count, len(all.Fullest))
	}
	for i, u := range all.Fullest {
		if u.Dir != uint64(dirs-1-i) {
			t.Errorf("number %d is %v", i, u)
		}
	}
}
