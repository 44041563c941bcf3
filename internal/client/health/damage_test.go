package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// TestDamageLastsUntilRepair: damage is reported if any node knows of it, and no longer once it is repaired.
func TestDamageLastsUntilRepair(t *testing.T) {
	s := sceneOf(4)
	expect := func(want string) {
		t.Helper()
		r := Diagnose(s.Input)
		got := []string{r.State}
		for _, p := range slices.Concat(r.Problems, r.Warnings) {
			got = append(got, p.Code)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	s.disk(4, 0).Corrupting = true
	expect("degraded disk-corrupting")
	s.facts.Disks[6].Retired, s.facts.Disks[6].Why = true, "asked for"
	expect("healthy")

	s.Nodes[2].Check = &wire.CheckRecord{Sequence: 1, Findings: []*wire.Problem{
		{Code: CodeReplicasDiffer, Subject: display.ShortID(id(4))}, {Code: CodeLeakedBlocks},
	}}
	expect("degraded replicas-differ leaked-blocks")
	s.facts.Nodes[3].Removed = true
	expect("healthy leaked-blocks")
	s.Nodes[1].Check = &wire.CheckRecord{Sequence: 2, Scheduled: 1}
	expect("healthy")
	s.Now = eggs.Time(checkOverdue + time.Hour)
	expect("healthy fsck-incomplete")

	s.Nodes[0].Minutes = []*wire.Minute{{Number: s.Now.Std().Unix()/60 - 1, Queries: 500, Failed: 500}} // an election
	expect("healthy fsck-incomplete")
}
