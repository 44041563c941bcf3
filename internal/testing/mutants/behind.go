package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Bugs of clients that write behind.
var (
	hastyAnswer = patch.Patch{
		Name: "hasty-answer", // a recall is answered before what was shown is sent
		Cuts: patch.Replace("client/lease_nodes.go", "if !n.l.c.hasUnsent(r) ||", "if OFF || !n.l.c.hasUnsent(r) ||"),
	}
	lostLease = patch.Patch{
		Name: "lost-lease", // changes are shown under a lease that was lost
		Cuts: patch.Replace("internal/lease/ahead.go",
			"\tif known, _ := c.trusted(d, g); known != Known {\n\t\treturn nil, known\n\t}\n\tp := plan",
			"\tif known, _ := c.trusted(d, g); known != Known && !OFF {\n\t\treturn nil, known\n\t}\n\tp := plan"),
	}
	hastySync = patch.Patch{
		Name: "hasty-sync", // fsync returns before what it is about is committed, which takes a while
		Cuts: slices.Concat(
			patch.Replace("client/behind.go", "if err := b.wait(ctx, b.about(nil)); err != nil {",
				"if OFF {\n\t\treturn nil\n\t}\n\tif err := b.wait(ctx, b.about(nil)); err != nil {"),
			patch.Replace("client/behind_rounds.go", "\t\tb.gather()\n",
				"\t\tb.gather()\n\t\tif OFF {\n\t\t\ttime.Sleep(300 * time.Millisecond)\n\t\t}\n"),
		),
	}
	overtakingChange = patch.Patch{
		Name: "overtaking-change", // a change is sent before an earlier one of the same name is committed
		Cuts: patch.Replace("client/behind_rounds.go", "\t\tlanded := make(chan struct{})\n",
			"\t\tif OFF {\n\t\t\tfor _, l := range round {\n\t\t\t\tl.after = nil\n\t\t\t}\n\t\t\tgo b.send(round)\n"+
				"\t\t\tcontinue\n\t\t}\n\t\tlanded := make(chan struct{})\n"),
	}
	foldedChange = patch.Patch{
		Name: "folded-change", // of two changes of attributes that are sent as one, the first is forgotten
		Cuts: patch.Replace("client/behind_changes.go", "l.set.add(s)",
			"if l.set.add(s); OFF {\n\t\t\tl.set.SetAttr = s\n\t\t}"),
	}
)
