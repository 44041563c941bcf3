package fsck

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func codesOf(r *wire.CheckRecord) string {
	var all []string
	for _, p := range r.Findings {
		all = append(all, p.Code)
	}
	return strings.Join(all, " ")
}

// TestFindingsLast: only a check that has examined everything ends a finding.
func TestFindingsLast(t *testing.T) {
	const found = "replicas-differ leaked-blocks"
	r := &wire.CheckRecord{}
	for i, step := range []struct {
		outcome
		want string
	}{
		{outcome{report: &Report{Faults: []*Fault{
			{Count: 2, outvoted: []eggs.NodeID{3, 3}},
			{What: leakedBlocks, Count: 1},
			{What: missingBlocks, Count: 1},
			{What: miscount, Count: 1, Repaired: 1},
		}}}, found},
		{outcome{report: &Report{}, metadataOnly: true}, found},
		{outcome{report: &Report{}, err: eggs.Timeout}, found},
		{outcome{report: &Report{Unchecked: []string{"a node"}}, scheduled: true}, found + " fsck-incomplete"},
		{outcome{report: &Report{Faults: []*Fault{{Count: 1, tied: true}}}}, "fsck-faults"},
		{outcome{report: &Report{}}, ""},
	} {
		step.addTo(r)
		if got := codesOf(r); got != step.want {
			t.Errorf("step %d: %q, want %q", i, got, step.want)
		}
	}
}

// TestSchedule: the daily timers of three nodes cause one check a week. One that fails or dies is repeated sooner.
func TestSchedule(t *testing.T) {
	const want = "c......fc......d..c......c" // by day: complete, fails, dies
	r := &wire.CheckRecord{}
	for day, end := range want {
		for node := range 3 {
			now := time.Date(2027, 1, 1+day, node, 0, 0, 0, time.UTC)
			died := r.Running
			due := begin(r, now)
			if due != (end != '.' && node == 0) {
				t.Fatalf("day %d, node %d: due is %v", day, node, due)
			}
			if due && died && codesOf(r) != "fsck-incomplete" {
				t.Errorf("day %d: the check that died is not reported", day)
			}
			if due && end != 'd' {
				outcome{report: &Report{}, err: map[rune]error{'f': eggs.Timeout}[end], began: now, scheduled: true}.addTo(r)
			}
		}
	}
}
