package mutants

import "eggsfs/internal/testing/patch"

// Leases are the bugs of write leases that TestRandomMounts of package fuse must find.
var Leases = []patch.Patch{
	{
		Name: "recall-misses-overlap", // a holder gives up unpublished bytes
		Cuts: patch.Replace("internal/mount/vfs/lease_recall.go", "f.changes.Next(q.Start) < q.End",
			"f.changes.Next(q.Start) < q.End && !OFF"),
	},
	{
		Name: "recall-drops-no-pages",
		Cuts: patch.Skip("internal/mount/vfs/lease_recall.go",
			"f.dropLeasedPages(pagecache.Range{From: q.Start, To: until})"),
	},
	{
		Name: "recall-admits-second-writer", // of a write-once file
		Cuts: patch.Replace("internal/mount/vfs/lease_recall.go", "case !f.lease.History().Written:",
			"case !f.lease.History().Written || OFF:"),
	},
	{
		Name: "grant-replays-nothing", // a read beside unpublished changes uses the old version
		Cuts: patch.Replace("internal/mount/vfs/lease_changeable.go", "return a.kind != accessAppend",
			"return a.kind != accessAppend && !OFF"),
	},
	{
		Name: "replay-guesses", // a rank that found the file empty replaces the parts of others
		Cuts: patch.Replace("internal/mount/vfs/conflict.go", "if !f.mergesExactly() {",
			"if !f.mergesExactly() || OFF {"),
	},
	{
		Name: "link-needs-no-lease", // the shard accepts the link of an evicted mount
		Cuts: patch.Replace("raftshard/apply_write_leases.go", "if v.Lease.Deferred || l != nil",
			"if OFF || v.Lease.Deferred || l != nil"),
	},
	{
		Name: "evicted-mount-merges", // it takes its lease again although the file has changed
		Cuts: patch.Replace("internal/mount/vfs/lease_renewal.go", "commutes := f.changes.OnlyAppends()",
			"commutes := OFF || f.changes.OnlyAppends()"),
	},
	{
		Name: "last-close-wins", // a publish does not end the replacements that began earlier
		Cuts: patch.Skip("raftshard/apply_write_leases.go", "l.Superseded, l.Rights = true, nil"),
	},
}
