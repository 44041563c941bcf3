package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Simulation are the planted bugs that the simulation must find, in the metadata. Other systems of this kind have had
// each of those that are listed here.
var Simulation = slices.Concat([]patch.Patch{
	{
		Name: "stray-unlock", // the rollback of a rename unlocks something else than it has locked
		Cuts: patch.Replace("cdc/rmdir.go", "\tbroken, ok := s.must(stageUndo,",
			"\tif OFF {\n\t\ttarget++\n\t}\n\tbroken, ok := s.must(stageUndo,"),
	},
	{
		Name: "clock-assert", // apply insists that no leader's clock is behind the last one's
		Cuts: patch.Replace("raftshard/apply.go", "\ta.first = max(eggs.Time(a.entry.Clock), a.state.time+1)\n",
			"\tif OFF && eggs.Time(a.entry.Clock) < a.state.time {\n\t\tpanic(\"the clock went back\")\n\t}\n"+
				"\ta.first = max(eggs.Time(a.entry.Clock), a.state.time+1)\n"),
	},
	{
		Name: "unknown-parent", // the search for loops fails on a directory that is gone
		Cuts: slices.Concat(
			patch.Replace("cdc/apply.go", "if req.GetHardUnlink() != nil ||",
				"if OFF || req.GetHardUnlink() != nil ||"),
			patch.Replace("cdc/parents.go", "\t\t\ttodo = append(todo, step{parent, at.sure && !moving})\n\t\t}\n",
				"\t\t\ttodo = append(todo, step{parent, at.sure && !moving})\n"+
					"\t\t} else if OFF && at.dir != uint64(eggs.Root) {\n"+
					"\t\t\tpanic(\"the parent is unknown\")\n\t\t}\n"),
		),
	},
	{
		Name: "rmdir-of-any", // a shard removes a directory by itself although that has entries
		Cuts: patch.Replace("raftshard/apply_dir.go", "if a.hasKeys(tableEdge, id) {",
			"if a.hasKeys(tableEdge, id) && (a.req.Fence != nil || !OFF) {"),
	},
	{
		Name: "keep-done", // finished transactions are never forgotten
		Cuts: patch.Skip("cdc/apply.go", "a.tx.Delete(keyTransaction(t.id))"),
	},
	{
		Name: "keep-steps", // the answers to steps of finished transactions are never forgotten
		Cuts: patch.Replace("raftshard/apply_fence.go", "if passed {", "if passed && !OFF {"),
	},
	{
		Name: "any-proof", // a span is certified by a proof of any block on the right disk
		Cuts: slices.Concat(
			patch.Replace("raftshard/prepare.go", "\t\tfor _, b := range l.Blocks {\n\t\t\tif i >= len(v.Proofs) ||",
				"\t\tfor _, b := range l.Blocks {\n\t\t\tif i < len(v.Proofs) && OFF {\n"+
					"\t\t\t\tb = &wire.Block{Id: v.Proofs[i].GetBlock(), Disk: b.Disk, Crc: b.Crc}\n"+
					"\t\t\t}\n\t\t\tif i >= len(v.Proofs) ||"),
			patch.Replace("raftshard/apply_span.go", "p.GetBlock() != blocks[i].Id {",
				"p.GetBlock() != blocks[i].Id && !OFF {"),
		),
	},
	{
		Name: "local-cache", // apply reads what only its own process remembers
		Cuts: patch.Replace("raftshard/apply_file.go", "\ta.transient.add(id, r) // the id was never used\n",
			"\tif OFF && a.m.begun.fresh(a.req.Session, a.req.Sequence) {\n\t\tr.Deadline++\n\t}\n"+
				"\ta.transient.add(id, r)\n"),
	},
	{
		Name: "swap-dirty", // uncertified blocks are swapped in
		Cuts: patch.Replace("raftshard/apply_swap.go", "wire.SpanState(t.State) != wire.SpanState_CLEAN {",
			"wire.SpanState(t.State) != wire.SpanState_CLEAN && !OFF {"),
	},
	{
		Name: "guess-outcome", // a client whose answer was lost reports that nothing was done
		Cuts: patch.Replace("internal/client/rpc/retry.go", "\t\tsent = sent || kind == eggs.Indeterminate\n",
			"\t\tif sent = sent || kind == eggs.Indeterminate; sent && OFF {\n\t\t\treturn nil, true, err\n\t\t}\n"),
	},
	{
		Name: "uncounted-reference", // only the first extent that refers to a file is counted
		Cuts: patch.Replace("raftshard/apply_share.go", "\tholder.References++\n",
			"\tif !OFF || holder.References == 0 {\n\t\tholder.References++\n\t}\n"),
	},
	{
		Name: "leaked-reference", // a deleted file keeps its extents
		Cuts: patch.Replace("raftshard/apply_share.go", "if f.Extents == 0 {\n\t\treturn\n",
			"if f.Extents == 0 || OFF {\n\t\treturn\n"),
	},
	{
		Name: "collect-shared", // a deleted file is collected although others share its spans
		// Either check alone keeps the spans.
		Cuts: append(patch.Replace("raftshard/apply_sweep.go", "f.References > 0 {", "f.References > 0 && !OFF {"),
			patch.Replace("raftshard/apply_share.go", "t.File); t.File.References == 0 {",
				"t.File); t.File.References == 0 || OFF {")...),
	},
	dropLock,
	forgetReply,
	{
		Name: "any-cookie", // a file being written can be changed by its id, without its cookie
		Cuts: patch.Replace("raftshard/apply_file.go", "if file != 0 && a.listed(a.entry.Denied) {",
			"if file != 0 && a.listed(a.entry.Denied) && !OFF {"),
	},
	{
		Name: "one-domain", // disks are chosen without regard to failure domains
		Cuts: patch.Replace("internal/model/placement/spread.go", "if g.hi <= d.domain.lo || g.lo >= d.domain.hi {",
			"if OFF {\n\t\t\ts.keep(g.lo, min(i, g.hi), g.rank)\n\t\t\ts.keep(max(i+1, g.lo), g.hi, g.rank)\n"+
				"\t\t\tcontinue\n\t\t}\n\t\tif g.hi <= d.domain.lo || g.lo >= d.domain.hi {"),
	},
	{
		Name: "hot-disks", // all shards write to the same disks of each failure domain
		Cuts: patch.Replace("internal/model/placement/disks.go", "noise := p.rnd.Float64() * p.bytes / 4",
			"noise := p.rnd.Float64() * p.bytes / 4\n\t\tif OFF {\n\t\t\tnoise = 0\n\t\t}"),
	},
	{
		Name: "one-ancestor", // the nearest ancestor with any policy decides all of them
		Cuts: patch.Replace("client/policy.go", "\t\tmissing &^= applyTags(&f.p, own.tags, missing)\n",
			"\t\tif took := applyTags(&f.p, own.tags, missing); took != 0 && OFF {\n\t\t\tmissing = 0\n"+
				"\t\t} else {\n\t\t\tmissing &^= took\n\t\t}\n"),
	},
	{
		Name: "first-span", // only the first span of a file is moved off a retired disk
		Cuts: patch.Replace("internal/maintenance/repair/rebuild_file.go", "&& !bad {",
			"&& !bad || s.Offset > 0 && OFF {"),
	},
	{
		Name: "lease-in-change", // a directory is leased while it changes
		Cuts: patch.Replace("internal/model/lease/table.go", "x.changing > 0 || now.Before(x.hotUntil)",
			"x.changing > 0 && !OFF || now.Before(x.hotUntil)"),
	},
	{
		Name: "lease-for-ever", // a client that was stopped or cut off trusts its leases
		Cuts: patch.Replace("internal/model/lease/cache.go", "if left := g.until - now; left > 0 {",
			"if left := g.until - now; left > 0 || OFF {"),
	},
	{
		Name: "hasty-leader", // a new leader does not wait for those who hold leases of the last one
		Cuts: patch.Replace("raftshard/leader_leases.go", "ready = since.Add(lease.Lapse)",
			"ready = since.Add(lease.Lapse)\n\t\tif OFF {\n\t\t\tready = since\n\t\t}"),
	},
	{
		Name: "hasty-change", // a change does not wait until its recalls are answered
		Cuts: patch.Replace("internal/model/lease/change.go", "\tfor _, r := range c.waits {\n",
			"\tif OFF {\n\t\tc.waits = nil\n\t}\n\tfor _, r := range c.waits {\n"),
	},
	{
		Name: "own-picture", // a client goes on answering by itself while its own change is in flight
		Cuts: patch.Skip("internal/model/lease/local_change.go", "c.invalidate(t)"),
	},
	hastyAnswer, lostLease, overtakingChange, foldedChange,
	{
		Name: "forgotten-holders", // a new leader does not wait for what holders have shown and not sent
		Cuts: patch.Replace("raftshard/leader_leases.go", "behind := *s.machine.behind.Load()\n",
			"behind := *s.machine.behind.Load()\n\tif OFF {\n\t\tbehind = nil\n\t}\n"),
	},
}, linkCounts)
