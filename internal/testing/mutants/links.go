package mutants

import "eggsfs/internal/testing/patch"

// linkCounts are the bugs of Simulation in the counts of hard links.
var linkCounts = []patch.Patch{
	{
		Name: "link-dropped-twice", // DropLink is not idempotent
		Cuts: patch.Replace("raftshard/apply_link_end.go", "if !f.isStub() { // a repetition",
			"if !f.isStub() && !(OFF && f != nil) {"),
	},
	{
		Name: "link-not-ended", // a replaced link is not listed as ended
		Cuts: patch.Replace("raftshard/apply_edge.go", "\t\ta.archive(p, old, true)\n",
			"\t\tif OFF {\n\t\t\told.Anchor = 0\n\t\t}\n\t\ta.archive(p, old, true)\n"),
	},
	{
		Name: "link-pending-ignored", // the last name takes the file with it, although a link is being added
		Cuts: patch.Replace("raftshard/apply_link_end.go", "\tif f.Stub.Orphaned {\n",
			"\tif OFF && p.rec.Names == 0 {\n\t\tp.rec.Pending = 0\n\t}\n\tif f.Stub.Orphaned {\n"),
	},
	{
		Name: "link-refusal-counted", // the stub of a refused link counts as a name
		Cuts: patch.Replace("cdc/hardlink.go", "end.Refused = refusal != nil", "end.Refused = refusal != nil && !OFF"),
	},
	{
		Name: "link-renamed-to-file", // a rename within a directory drops the anchor
		Cuts: patch.Replace("raftshard/apply_edge.go", "\tmade := a.moved(&from, src)\n",
			"\tmade := a.moved(&from, src)\n\tif OFF {\n\t\tmade.Anchor = 0\n\t}\n"),
	},
	{
		Name: "link-moved-to-file", // a rename between shards drops the anchor
		Cuts: patch.Replace("cdc/renamefile.go", "\ttarget := there.GetTarget()\n",
			"\ttarget := there.GetTarget()\n\tif OFF {\n"+
				"\t\tthere = &wire.EdgeSeen{Target: target, Usage: there.Usage}\n\t}\n"),
	},
	{
		Name: "link-move-ends", // a rename between directories ends the link at its old name
		Cuts: patch.Replace("raftshard/apply_fence.go", "\tif v.Moved {\n",
			"\tif OFF && v.Moved && e.Anchor != 0 {\n\t\ta.noteEndedLink(&p, e)\n\t}\n\tif v.Moved {\n"),
	},
	{
		Name: "link-size-unreported", // CountLink leaves a link with its previous size
		Cuts: patch.Replace("raftshard/apply_link_report.go", "\t\ta.setLinkSize(&p, e, min(l.Size, maxFile))\n",
			"\t\tif !OFF {\n\t\t\ta.setLinkSize(&p, e, min(l.Size, maxFile))\n\t\t}\n"),
	},
	{
		Name: "link-count-cached", // DropLink does not recall the leases of the anchor
		Cuts: patch.Replace("internal/model/verbs/shard.go", "all = Of(v).touches(v, all)",
			"if !OFF || v.GetDropLink() == nil {\nall = Of(v).touches(v, all)\n}"),
	},
}
