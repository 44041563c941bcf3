package arch

// linkCountRaces are those of hard links in shards and in the coordinator.
var linkCountRaces = []Race{
	{
		"a client crashes after it has removed a link", "raftshard", "TestEndedLinks",
		"apply.archive lists the link as ended",
		off("raftshard/apply_edge.go", "a.noteEndedLink(p, e)"),
	},
	{
		"the reports of two moves of a link overtake each other", "raftshard", "TestLatePlaceLink",
		"place compares the numbers of moves",
		cut("raftshard/apply_link_place.go", "l.Moves < known.GetMoves() {", "l.Moves < known.GetMoves() && !OFF {"),
	},
	{
		"a linked file is written while a reporter returns with its size", "raftshard", "TestLateCountLink",
		"countLink requires the stamp of the listing",
		cut("raftshard/apply_link_report.go", "listed.Stamp != l.Stamp {", "listed.Stamp != l.Stamp && !OFF {"),
	},
	{
		"a client dies between ResizeLink and the publish", "internal/maintenance/usage", "TestWriterDiesBeforePublish",
		"resizeLink lists the link as unreported",
		off("raftshard/apply_link.go", "a.listLink(p.dir, p.name, e, !published)"),
	},
	{
		"the collector visits an anchor before the move of a link is reported", "internal/maintenance/gc",
		"TestCollectionBeforeLinkIsReported", "confirmPlaces looks up each link",
		cut("internal/maintenance/gc/anchor_policy.go", "return !p.misplaced, nil", "return !p.misplaced || OFF, nil"),
	},
	{
		"a client and the collector drop the same link", "raftshard", "TestDropLinkIsIdempotent",
		"dropLink ignores a frozen stub",
		cut("raftshard/apply_link_end.go", "if !f.isStub() { // a repetition",
			"if !f.isStub() && !(OFF && f != nil) {"),
	},
	{
		"the last name is removed while a link is added", "cdc", "TestHardLinkRaces",
		"a pending stub keeps the file",
		cut("raftshard/apply_link_end.go", "\tif f.Stub.Orphaned {\n",
			"\tif OFF && p.rec.Names == 0 {\n\t\tp.rec.Pending = 0\n\t}\n\tif f.Stub.Orphaned {\n"),
	},
	{
		"a lock program reads the link count before its link is refused", "raftshard", "TestPendingStubKeepsFile",
		"shownNames omits pending stubs",
		cut("raftshard/query_links.go", "attr.Anchor, attr.Names = anchor, d.shownNames()",
			"attr.Anchor, attr.Names = anchor, d.shownNames()\n\tif OFF {\n\t\tattr.Names += d.GetPending()\n\t}"),
	},
	{
		"an anchor is changed before its first link is refused", "raftshard", "TestFirstLinkBeforeItIsSettled",
		"settledEntry waits for the first link",
		cut("raftshard/apply_anchor.go", "&& p.rec.Names == 0 &&", "&& !OFF && p.rec.Names == 0 &&"),
	},
	{
		"a link is removed before its stub is settled", "raftshard", "TestLinkRemovedBeforeItIsSettled",
		"settleStub ignores a frozen stub",
		cut("raftshard/apply_link.go", "if !f.isStub() || !f.Stub.Pending || f.Stub.Anchor != v.Anchor {",
			"if !OFF && (!f.isStub() || !f.Stub.Pending || f.Stub.Anchor != v.Anchor) {"),
	},
	{
		"a file is replaced during its first link", "cdc", "TestCrashOfHardLink",
		"Retarget requires the expected target",
		cut("raftshard/apply_link.go", "case e.Target != v.Target || e.Anchor != 0:",
			"case e.Target != v.Target && !OFF || e.Anchor != 0:"),
	},
	{
		"a file is linked while another client locks it", "raftshard", "TestFirstLinkOfLockedFile",
		"linkSource tests the locks of the name",
		cut("raftshard/apply_link.go", "if c := out.Conflict; c != nil {", "if c := out.Conflict; c != nil && !OFF {"),
	},
	{
		"a removed link is collected before it is dropped", "raftshard", "TestOrphanedStub",
		"makeOrphan leaves a stub to DropLink",
		cut("raftshard/apply_sweep.go", "if f.isStub() {", "if f.isStub() && !OFF {"),
	},
	{
		"a removed link is restored before it is dropped", "raftshard", "TestUndeleteOfLink",
		"checkRestorable refuses a link that is listed as ended",
		cut("raftshard/apply_link_end.go", "case awaitsDrop(a.tx, s):", "case awaitsDrop(a.tx, s) && !OFF:"),
	},
	{
		"a version from before the first link is restored", "raftshard", "TestEarlierVersionCannotReplaceLink",
		"checkRestorable refuses to replace a link",
		cut("raftshard/apply_link_end.go", "case old.GetAnchor() != 0:", "case old.GetAnchor() != 0 && !OFF:"),
	},
}
