package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Snapshots are the planted bugs that the simulation's seeds with named snapshots must find.
var Snapshots = slices.Concat(epochProtocol, savedRecords, presences, retainedRecords)

// prefix is the patch that runs statements before a text.
func prefix(file, is, statements string) []patch.Cut {
	return patch.Replace(file, is, "if OFF {\n"+statements+"\n}\n"+is)
}

var epochProtocol = []patch.Patch{
	{
		Name: "epoch-unconfirmed", // CONFIRM relies on the hold
		Cuts: patch.Replace("raftshard/leader_epoch_step.go", "s.machine.changed.Load() > start",
			"s.machine.changed.Load() > start && !OFF"),
	},
	{
		Name: "epoch-in-transaction", // an epoch starts between the steps of a transaction
		Cuts: slices.Concat(
			patch.Skip("cdc/epoch.go", "t.e.awaitTransactions(t.e.ctx, t.hold)"),
			patch.Replace("cdc/apply_epochs.go", "a.m.unfinished() > 0", "a.m.unfinished() > 0 && !OFF"),
		),
	},
	{
		Name: "epoch-unflushed", // an epoch does not wait for write-behind
		Cuts: patch.Replace("raftshard/leader_epoch_step.go", "\tcase wire.EpochStep_FLUSH:\n",
			"\tcase wire.EpochStep_FLUSH:\nif OFF {\nreturn &wire.ShardReply{}, nil\n}\n"),
	},
	{
		Name: "epoch-unpinned-early", // a late UNPIN releases epochs that are newer than its catalog
		Cuts: patch.Replace("raftshard/apply_epoch.go", "listed || epoch > v.Epoch",
			"listed || epoch > v.Epoch && !OFF"),
	},
	{
		Name: "epoch-stays-pinned", // the shards are not told of removals
		Cuts: patch.Replace("cdc/epoch.go", "&& !mayRelease(done, c)", "&& (OFF || !mayRelease(done, c))"),
	},
}

var savedRecords = []patch.Patch{
	{
		Name: "saved-no-xattrs", // a change of an extended attribute saves nothing
		Cuts: prefix("raftshard/apply_saved.go", "\treturn f.Atime == o.Atime &&",
			"return f.Mode == o.Mode && f.Anchor == o.Anchor && f.isStub() == o.isStub()"),
	},
	{
		Name: "saved-no-directory", // a directory is saved only when it moves
		Cuts: prefix("raftshard/apply_saved.go", "\treturn d.Ctime == o.Ctime &&", "return d.Owner == o.Owner"),
	},
	{
		Name: "saved-no-link-count", // an anchor is not saved for a change of its count
		Cuts: prefix("raftshard/query_epoch.go", "\tif d = recordAt(v.r, id, d, v.epoch);",
			"if id.IsAnchor() {\nreturn d\n}"),
	},
	{
		Name: "saved-pruned-early", // a saved record goes with its newest epoch, although an earlier one needs it
		Cuts: patch.Replace("raftshard/apply_saved.go", "found && needed {", "found && needed && !OFF {"),
	},
	{
		Name: "saved-never-pruned", // a saved record stays as long as its inode
		Cuts: patch.Skip("raftshard/apply_saved.go", "a.tx.Delete(key2(tableSaved, id, epoch))"),
	},
	{
		Name: "saved-index-kept", // pruning leaves the keys of the index
		Cuts: patch.Skip("raftshard/apply_saved.go", "a.tx.Delete(key2(tableSavedFor, unpinned, id))"),
	},
}

var presences = []patch.Patch{
	{
		Name: "presence-renamed", // a rename within a directory drops the presences
		Cuts: prefix("raftshard/apply_edge.go", "\ta.linkName(&to, made, dst)\n", "made.Presences = nil"),
	},
	{
		Name: "presence-exchanged", // so does an exchange
		Cuts: prefix("raftshard/apply_edge.go", "\ta.putEdge(from, atFrom, src)\n",
			"atFrom.Presences, atTo.Presences = nil, nil"),
	},
	{
		Name: "presence-moved", // a move to another shard
		Cuts: patch.Replace("raftshard/apply_fence.go", "made.Presences = storedPresences(v.Presences)",
			"if !OFF {\nmade.Presences = storedPresences(v.Presences)\n}"),
	},
	{
		Name: "presence-undeleted", // an undelete
		Cuts: patch.Skip("raftshard/apply_versions.go", "e.Presences = storedPresences(a.snapshotPresences(p, s, t))"),
	},
	{
		Name: "presence-retargeted", // and a file's first link
		Cuts: prefix("raftshard/apply_link.go", "\ta.putEdge(&p, link, e)\n", "link.Presences = nil"),
	},
	{
		Name: "presence-of-today", // a directory has always had its present parent
		Cuts: prefix("raftshard/apply_presence.go", "\tif d.Saved {\n",
			"return e.appendPresence(nil, max(d.Owner, d.LastOwner), 0, e.Current)"),
	},
}

var retainedRecords = []patch.Patch{
	{
		Name: "clearance-unchecked", // a shard removes what any collector asks for
		Cuts: patch.Replace("raftshard/apply_presence.go", "if p.Last > c.GetEpoch() {",
			"if OFF {\nreturn true\n}\nif p.Last > c.GetEpoch() {"),
	},
	{
		Name: "clearance-of-client", // DeleteVersion trusts its sender
		Cuts: prefix("cdc/versions.go", "\tverdict, err := c.checkVersion(ctx, op)\n", "return r, nil, nil"),
	},
	{
		Name: "clearance-undecided", // the collector clears an epoch that is newer than its catalog
		Cuts: patch.Replace("internal/model/retention/checker.go", "last > c.catalog.Closed",
			"last > c.catalog.Closed && !OFF"),
	},
	{
		Name: "retained-without-end", // no hidden marker ends a retained edge
		Cuts: patch.Replace("raftshard/apply_sweep.go", "a.endsPresent(p, t, s)", "a.endsPresent(p, t, s) && !OFF"),
	},
	{
		Name: "retained-part-joined", // a join consumes a retained file
		Cuts: prefix("raftshard/apply_join.go", "\tswitch {\n\tcase f.isShared():", "stays = false"),
	},
	{
		Name: "retained-version-thinned", // thinning removes a retained version
		Cuts: patch.Replace("internal/maintenance/gc/thin.go", "\t\tif retained {\n",
			"if retained && OFF {\nretained, clearance = false, &wire.Clearance{Epoch: 1 << 40}\n}\nif retained {\n"),
	},
	{
		Name: "retained-no-root", // a removed directory is not retained by its own snapshots
		Cuts: prefix("internal/model/retention/checker.go", "\tfor _, s := range OfRoot(c.catalog.Snapshots, dir.Id) {",
			"return v, err"),
	},
	{
		Name: "retained-no-anchor", // no snapshot retains the versions of a file with hard links
		Cuts: prefix("internal/model/retention/checker.go", "\tvar anchor *wire.Attr\n", "return nil, nil"),
	},
	{
		Name: "retained-everything", // a snapshot retains what is outside its tree
		Cuts: patch.Replace("internal/model/retention/checker.go", "if span.Dir == 0 ||", "if OFF || span.Dir == 0 ||"),
	},
	{
		Name: "removal-unnoticed", // a reader goes on while another snapshot pins the epoch
		Cuts: patch.Replace("client/snapshot_view.go", "ans.GetRemovals() > v.removals.Load()",
			"!OFF && ans.GetRemovals() > v.removals.Load()"),
	},
}
