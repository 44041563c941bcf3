package arch

// snapshotRaces are those of named snapshots with writers, the collector, backups and salvage.
var snapshotRaces = []Race{
	{
		"write between the starts of an epoch in two shards", "cdc", "TestEpochIsOneInstant",
		"CONFIRM fails if the shard has changed since START",
		cut("raftshard/leader_epoch_step.go", "changed.Load() > start {", "changed.Load() > start && !OFF {"),
	},
	{
		"new leader between START and CONFIRM", "raftshard", "TestConfirmAfterChange",
		"a restored machine takes its last entry for a change",
		off("raftshard/apply.go", "m.changed.Store(int64(st.time))"),
	},
	{
		"late START of an abandoned epoch", "raftshard", "TestLateEpochSteps",
		"a shard refuses an epoch that it has passed",
		cut("raftshard/apply_epoch.go", "if epoch <= a.epochs.Current {", "if epoch <= a.epochs.Current && !OFF {"),
	},
	{
		"late UNPIN and a later epoch", "raftshard", "TestLateEpochSteps", "UNPIN leaves the epochs after its own",
		cut("raftshard/apply_epoch.go", "|| epoch > v.Epoch", "|| epoch > v.Epoch && !OFF"),
	},
	{
		"transaction that is unfinished when an epoch opens", "cdc", "TestEpochAndTransactions", "openEpoch refuses",
		cut("cdc/apply_epochs.go", "if a.m.unfinished() > 0 {", "if a.m.unfinished() > 0 && !OFF {"),
	},
	{
		"transaction that begins while an epoch is open", "cdc", "TestEpochAndTransactions", "commitEpoch refuses",
		cut("cdc/apply_epochs.go", "!= a.state.NextTransaction {", "!= a.state.NextTransaction && !OFF {"),
	},
	{
		"backup around the removal of a snapshot", "cdc", "TestCatalogChangesSpoilCuts",
		"a removal uses a transaction's number", off("cdc/catalog.go", "a.state.NextTransaction++"),
	},
	{
		"epoch that starts during a sweep", "raftshard", "TestClearance",
		"a removal needs a clearance for each presence",
		cut("raftshard/apply_presence.go", "if p.Last > c.GetEpoch() {", "if p.Last > c.GetEpoch() && !OFF {"),
	},
	{
		"collector that meets an open epoch", "internal/model/retention", "TestCheck",
		"an epoch that the catalog has not closed retains everything",
		cut("internal/model/retention/checker.go", "last > c.catalog.Closed;", "last > c.catalog.Closed && !OFF;"),
	},
	{
		"file that moves out of a snapshot's tree", "raftshard", "TestVerbsPreservePresences",
		"the new edge gets the presences of the old one",
		off("raftshard/apply_fence.go", "made.Presences = storedPresences(v.Presences)"),
	},
	{
		"removal of the edge after a retained one", "raftshard", "TestRemovalAfterRetainedEdge",
		"forget leaves a hidden marker",
		cut("raftshard/apply_sweep.go", "|| a.endsPresent(p, t, s) {", "|| a.endsPresent(p, t, s) && !OFF {"),
	},
	{
		"join of a part that a snapshot retains", "raftshard", "TestJoinOfRetainedParts", "the part stays",
		cut("raftshard/apply_join.go", "len(a.handedOver(&p, e)) > 0", "len(a.handedOver(&p, e)) > 0 && !OFF"),
	},
	{
		"salvage of a coordinator that has missed a removal", "internal/maintenance/salvage", "TestSalvagedSnapshots",
		"RealignSnapshots drops the snapshots that may be the removed one",
		cut("cdc/salvage_snapshots.go", "identified < removals {", "identified < removals && !OFF {"),
	},
}
