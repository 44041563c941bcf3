// Package mutants has known bugs of the product, as patches of its source. A test harness that finds nothing proves
// something only if it finds these.
//
// `make mutants` has the fault harness look for the bugs of Harness in real processes. `make sim SUITE=mutants` has the
// simulation look for those of Simulation and Snapshots, and `make sim SUITE=mounts-mutants` has the tests of several
// mounts look for those of Mounts and Sharing. `make sim SUITE=shared-mutants` does that with real mounts for Leases.
// `make sim SUITE=years-mutants` has whole clusters look for those of Years.
// All build the product with all patches, and switch on one at a time; see package patch.
package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Those that both find.
var (
	dropLock = patch.Patch{
		Name: "drop-lock", // the rollback of a transaction forgets a lock
		Cuts: patch.Replace("cdc/rmdir.go",
			"target uint64, why *wire.Error,\n) (*wire.CdcReply, bool) {\n",
			"target uint64, why *wire.Error,\n) (*wire.CdcReply, bool) {\n"+
				"\tif OFF {\n\t\treturn &wire.CdcReply{Error: why}, true\n\t}\n"),
	}
	forgetReply = patch.Patch{
		Name: "forget-reply", // a repeated request is executed again
		Cuts: slices.Concat(
			patch.Replace("internal/raft/statestore/sessions.go",
				"if answer, ok = tx.Get(s.key('a', session, sequence)); ok {",
				"if answer, ok = tx.Get(s.key('a', session, sequence)); ok && !OFF {"),
			patch.Replace("internal/raft/statestore/sessions.go",
				"\treturn r.Get(s.key('a', session, sequence))\n",
				"\tif OFF {\n\t\treturn nil, false\n\t}\n\treturn r.Get(s.key('a', session, sequence))\n"),
		),
	}
)

// All are the planted bugs, and the patch that makes Built true.
func All() []patch.Patch {
	built := patch.Patch{Name: "built", Cuts: patch.Replace(
		"internal/testing/mutants/built.go", "const Built = false", "const Built = true")}
	all := slices.Concat([]patch.Patch{built, Panics}, Harness, Simulation, Snapshots, Mounts, Leases)
	for _, b := range Sharing {
		all = append(all, b.Patch)
	}
	for _, b := range Years {
		all = append(all, b.Patch)
	}
	return all
}
