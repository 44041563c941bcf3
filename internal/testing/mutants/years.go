package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// YearsBug is a planted bug, and the incident of the simulation of five years that exposes it.
type YearsBug struct {
	patch.Patch
	Incident string // "": only the model test finds it
	// Operation, if set, exposes the bug in the model test of all features too.
	Operation string
}

// Years are the planted bugs that the simulation of five years or the model test of all features must find.
var Years = []YearsBug{
	{
		Incident: "node-away",
		Name:     "timer-retires-disks", // a silent disk is retired permanently
		Cuts: patch.Replace("internal/node/placer/disk_timers.go", "next.Absent = true\n",
			"if OFF {\nreturn &diskDecision{disk: &wire.DiskFact{Id: d.Id, Retired: true}, mask: maskRetired}\n}\n"+
				"next.Absent = true\n"),
	},
	{
		Incident: "node-away",
		Name:     "repair-fills-disks", // repair leaves no space to writers
		Cuts: patch.Replace("blockd/headroom.go", "func headroom(capacity, blocks uint64) uint64 {\n",
			"func headroom(capacity, blocks uint64) uint64 {\nif OFF {\nreturn 0\n}\n"),
	},
	{
		Incident: "disk-corrupts",
		Name:     "corrupting-disk-is-ok", // bad blocks reach only events and metrics
		Cuts:     patch.Skip("blockd/bad_blocks.go", "bad.found[id] = eggs.TimeOf(now)"),
	},
	{
		Incident: "wrong-clock",
		Name:     "doubtful-clock-dates-entries", // a leader uses its own clock, although another one disagrees
		Cuts: patch.Replace("internal/node/clock/agreed.go", "\t\treturn agreed\n",
			"if !OFF {\nreturn agreed\n}\n"),
	},
	{
		Incident: "node-away", Operation: "reboot",
		Name: "maintenance-skips-unpublished", // files under construction are neither counted nor repaired
		Cuts: patch.Replace("raftshard/apply_coverage.go", "case t.GetCovered():", "case t.GetCovered() && !OFF:"),
	},
	{
		Incident: "disk-away", Operation: "restore",
		Name: "thinning-ignores-backups", // any run on three nodes ends with a restore
		Cuts: patch.Replace("internal/maintenance/gc/thin.go",
			"eggs.Time(e.Time), ended); spared != nil {", "eggs.Time(e.Time), ended); spared != nil && !OFF {"),
	},
	{
		Operation: "budget",
		Name:      "budget-ignores-backups", // it erases the version that the newest backup has
		Cuts: patch.Replace("internal/maintenance/gc/budget_pass.go",
			"p.backedUp[e.Target]); b != nil {", "p.backedUp[e.Target]); b != nil && !OFF {"),
	},
	{
		Operation: "budget",
		Name:      "budget-leaves-its-tree", // it erases in any directory that had a name in its tree
		Cuts: slices.Concat(
			patch.Replace("internal/maintenance/gc/budget_walk.go",
				"return wasRemovedAs(a, names[i])", "return OFF || wasRemovedAs(a, names[i])"),
			patch.Replace("internal/maintenance/gc/budget_walk.go",
				"parentOf(&attrs[i]) != d.path[i-1] {", "parentOf(&attrs[i]) != d.path[i-1] && !OFF {"),
		),
	},
}
