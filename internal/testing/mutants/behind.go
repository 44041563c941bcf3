package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Bugs of clients that write behind.
var (
	hastyAnswer = patch.Patch{
		Name: "hasty-answer", // a recall is answered before what was shown is sent
		Cuts: patch.Replace("client/lease_nodes.go", "if !dirty.isDirty(n.h, r) ||",
			"if OFF || !dirty.isDirty(n.h, r) ||"),
	}
	lostLease = patch.Patch{
		Name: "lost-lease", // changes are shown under a lease that was lost
		Cuts: patch.Replace("internal/model/lease/writebehind.go",
			"\tif state, _ := c.trusted(d, g); state != Hit {\n\t\treturn nil, state\n\t}\n\tp := plan",
			"\tif state, _ := c.trusted(d, g); state != Hit && !OFF {\n\t\treturn nil, state\n\t}\n\tp := plan"),
	}
	hastySync = patch.Patch{
		Name: "hasty-sync", // fsync returns before what it is about is committed, which takes a while
		Cuts: slices.Concat(
			patch.Replace("client/writebehind.go", "if err := b.wait(ctx, b.affecting(nil)); err != nil {",
				"if OFF {\n\t\treturn nil\n\t}\n\tif err := b.wait(ctx, b.affecting(nil)); err != nil {"),
			patch.Replace("client/writebehind_batch.go", "\t\tb.awaitBatch()\n",
				"\t\tb.awaitBatch()\n\t\tif OFF {\n\t\t\ttime.Sleep(300 * time.Millisecond)\n\t\t}\n"),
		),
	}
	overtakingChange = patch.Patch{
		Name: "overtaking-change", // a change is sent before an earlier one of the same name is committed
		Cuts: patch.Replace("client/writebehind_batch.go", "\t\tfinished := make(chan struct{})\n",
			"\t\tif OFF {\n\t\t\tfor _, op := range batch {\n\t\t\t\top.after = nil\n\t\t\t}\n\t\t\tgo b.send(batch)\n"+
				"\t\t\tcontinue\n\t\t}\n\t\tfinished := make(chan struct{})\n"),
	}
	foldedChange = patch.Patch{
		Name: "folded-change", // of two changes of attributes that are sent as one, the first is forgotten
		Cuts: patch.Replace("client/writebehind_ops.go", "op.set.add(s)",
			"if op.set.add(s); OFF {\n\t\t\top.set.SetAttr = s\n\t\t}"),
	}
)
