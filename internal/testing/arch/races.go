package arch

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Race is a pair of events that may happen at the same time, with its test and its guard: the line without which the
// test fails.
//
// `make guards` takes each guard away in turn, and checks that the test fails.
type Race struct {
	Name    string      // a script names it in a comment, after "race:"
	Package string      // of the test
	Test    string      // for -run; a script is Scripts/NAME
	Guard   string      // what the guard does; a script has it after "Guard:"
	Cuts    []patch.Cut // the patch that takes the guard away
}

// cut takes away a guard that is part of a line, off one that is a whole statement.
var cut, off = patch.Replace, patch.Skip

// Guards of more than one race.
var (
	stepMemory = cut("raftshard/apply_fence.go",
		"if answer, ok := a.tx.Get(k); ok {", "if answer, ok := a.tx.Get(k); ok && !OFF {")
	stepMark = cut("raftshard/apply_fence.go",
		"if f.Transaction < a.state.oldest {", "if f.Transaction < a.state.oldest && !OFF {")
	liveDir = cut("raftshard/apply_records.go",
		"if err == nil && removed(d, rec) {", "if err == nil && removed(d, rec) && !OFF {")
	mayReplace = cut("raftshard/apply_fence.go",
		"err := a.mayReplace(p, old, target, !v.ReplaceFile)",
		"err := a.mayReplace(p, old, target, !v.ReplaceFile)\n\tif OFF {\n\t\terr = nil\n\t}")
	linkedFile = cut("raftshard/apply_swap.go",
		"if !f.exists() ||", "if !f.exists() && OFF {\n\t\tf.FileRecord = &FileRecord{}\n\t} else if !f.exists() ||")
	cleanScratch  = cut("raftshard/apply_swap.go", "!= wire.SpanState_CLEAN {", "!= wire.SpanState_CLEAN && !OFF {")
	snapshotOwned = cut("raftshard/apply_sweep.go",
		"case s.Target != target || s.Owned != owned:", "case s.Target != target || s.Owned != owned && !OFF:")
	removedAt    = cut("raftshard/apply_sweep.go", "if removedAt != 0 && (", "if removedAt != 0 && !OFF && (")
	snapshotTime = cut("raftshard/apply_sweep.go",
		"s, ok := load[SnapshotRecord](a.tx, snapshotKey(p.dir, p.hash, p.name, eggs.Time(t)))",
		`s, ok := load[SnapshotRecord](a.tx, snapshotKey(p.dir, p.hash, p.name, eggs.Time(t)))
	if OFF {
		s, _ = a.neighbour(p, 1<<62, true)
		ok = s != nil
	}`)
	grantChanging = cut("internal/model/lease/table.go", "x != nil && (x.changing > 0 ||",
		"x != nil && (x.changing > 0 && !OFF ||")
	awaitRecalls = cut("internal/model/lease/change.go", "for _, r := range c.waits {",
		"for _, r := range c.waits {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}")
	awaitReady = cut("internal/model/lease/change.go", "if err := c.t.Ready(ctx, c.Answered); err != nil {",
		"if OFF {\n\t} else if err := c.t.Ready(ctx, c.Answered); err != nil {")
	doubtOwn   = off("internal/model/lease/local_change.go", "c.invalidate(t)")
	trustClock = cut("internal/model/lease/cache.go", "left := g.until - now; left > 0 {",
		"left := g.until - now; left > 0 || OFF {")
	leaseIsOlder = cut("internal/model/lease/local_change.go", " && n.dir.since < o.event {",
		" && (OFF || n.dir.since < o.event) {")
)

const (
	saysStepMemory    = "knownStep answers a step that it knows from memory"
	saysStepMark      = "knownStep refuses steps of transactions below the oldest unfinished one"
	saysLiveDir       = "liveDir refuses a directory that is removed"
	saysMayReplace    = "createEdge asks mayReplace, in the same apply that makes the edge"
	saysSnapshotOwned = "snapshotEdge wants the snapshot edge to be owned still"
	saysRemovedAt     = "snapshotNameIn wants the directory to be removed still, since the time that the collector saw"
	saysSnapshotTime  = "snapshotEdge looks for the edge of that time, whatever the name is now"
	saysGrantChanging = "Grant refuses a directory that is being changed"
	saysAwaitRecalls  = "Change.Wait waits for the answers to its recalls"
	saysAwaitReady    = "Change.Wait waits until the table is ready"
	saysDoubtOwn      = "Cache.Change makes unknown what the change is about"
	saysTrustClock    = "Cache.trusted looks at the clock after the answer was found"
	saysLeaseIsOlder  = "LocalChange.End takes attributes of files only where the lease is older than the change"
)

// Races lists the races of the design, and some more.
var Races = slices.Concat([]Race{
	{
		"reply lost after rename, then retry", "cdc", "TestReplyLostAfterRename",
		"applier.begin gives the answer that the session was given before",
		cut("cdc/apply.go", "return applied{reply: reply}\n\tcase statestore.SessionUnknown:",
			"if !OFF {\n\t\t\treturn applied{reply: reply}\n\t\t}\n\tcase statestore.SessionUnknown:"),
	},
	{
		"reply lost after unlink, then retry", "raftshard", "Scripts/sessions",
		"known remembers each answer for its session",
		off("raftshard/apply.go", "sessions.Answer(a.tx, r.Session, r.Sequence, encode(reply))"),
	},
	{
		"reply lost, seen by its client", "client", "TestLostReplies",
		"deliver asks again under the same sequence number when the outcome is unknown",
		cut("internal/client/rpc/retry.go", "sent = sent || kind == eggs.Indeterminate",
			"if sent = sent || kind == eggs.Indeterminate; sent && OFF {\n\t\t\treturn nil, true, err\n\t\t}"),
	},
	{
		"late duplicate of a lock or create after unlock", "cdc", "TestLateDuplicateAfterUnlock",
		saysStepMemory, stepMemory,
	},
	{
		"late duplicate that nobody remembers", "cdc", "TestLateDuplicateAfterUnlock",
		saysStepMark, stepMark,
	},
	{
		"file created between mkdir's look and its locked create", "cdc", "TestNameTakenUnderCreate",
		saysMayReplace, mayReplace,
	},
	{
		"file created between mkdir's look and its locked create", "raftshard", "Scripts/races",
		saysMayReplace, mayReplace,
	},
	{
		"rmdir against link or mkdir inside the target", "cdc", "TestRmdirAgainstLinkAndMkdir",
		"removeOwner refuses a directory with entries, in the same apply that removes it",
		cut("raftshard/apply_dir.go", "if a.hasKeys(tableEdge, id) {", "if a.hasKeys(tableEdge, id) && !OFF {"),
	},
	{
		"rmdir against link or mkdir inside the target", "raftshard", "Scripts/dirs",
		saysLiveDir, liveDir,
	},
	{
		"rmdir against collection of the target", "cdc", "TestRmdirAgainstCollection",
		"removedDir lets the collector forget none but removed directories",
		cut("raftshard/apply_dir.go", "case !removed(id, d):", "case !removed(id, d) && !OFF:"),
	},
	{
		"rmdir against collection of the target", "raftshard", "Scripts/races",
		"removeDirectory keeps a directory that has snapshot edges",
		cut("raftshard/apply_sweep.go", "if a.hasKeys(tableEdge, id) || a.hasKeys(tableSnapshot, id) {",
			"if a.hasKeys(tableEdge, id) || a.hasKeys(tableSnapshot, id) && !OFF {"),
	},
	{
		"two directory moves that together make a loop", "cdc", "TestTwoMovesThatMakeALoop",
		"applier.loop follows the future parents of unfinished moves, too",
		off("cdc/parents.go", "todo = append(todo, step{next, false})"),
	},
	{
		"directory moved under one being removed", "cdc", "TestMoveUnderRemovedDirectory",
		saysLiveDir, liveDir,
	},
	{
		"collection against undelete of the same snapshot", "cdc", "TestCollectionAgainstUndelete/a_file",
		saysSnapshotOwned, snapshotOwned,
	},
	{
		"collection against undelete of the same snapshot", "raftshard", "Scripts/undelete",
		saysSnapshotOwned, snapshotOwned,
	},
	{
		"collection against undelete of the same directory", "cdc", "TestCollectionAgainstUndelete/a_directory",
		"removeDirectory asks removedDir, which sees the lock of the transaction that brings it back",
		cut("raftshard/apply_sweep.go", "id, d, err := a.removedDir(v.Dir)",
			"id, d, err := a.removedDir(v.Dir)\n\tif OFF {\n\t\tid, d, err = a.dir(v.Dir)\n\t}"),
	},
	{
		"collection of a removed directory against its resurrection", "raftshard", "Scripts/release",
		saysRemovedAt, removedAt,
	},
	{
		"collection of a removed directory against its resurrection", "internal/maintenance/gc",
		"TestReleasedComesBack",
		saysRemovedAt, removedAt,
	},
	{
		"collection against create of the same name", "cdc", "TestCollectionAgainstCreate",
		saysSnapshotTime, snapshotTime,
	},
	{
		"collection against create of the same name", "raftshard", "Scripts/races",
		saysSnapshotTime, snapshotTime,
	},
	{
		"block swap against collection", "raftshard", "Scripts/swap",
		"swapSpan wants the file to be linked",
		linkedFile,
	},
	{
		"block swap against a second worker", "raftshard", "Scripts/swap",
		"swapSpan condemns what it swapped out, in the same apply",
		off("raftshard/apply_swap.go", "t.State, t.Deadline = uint32(wire.SpanState_CONDEMNED), int64(a.now)"),
	},
	{
		"two repairers", "raftshard", "Scripts/repair",
		"swappable wants the blocks that the repairer has read",
		cut("raftshard/apply_swap.go", "if l.Blocks[p].Id != v.Old[i] {", "if l.Blocks[p].Id != v.Old[i] && !OFF {"),
	},
	{
		"swap on a span not certified", "raftshard", "Scripts/swap",
		"swapSpan wants the scratch file's last span to be CLEAN",
		cleanScratch,
	},
	{
		"widening by a span not certified", "raftshard", "Scripts/width",
		"widenSpan wants the scratch file's last span to be CLEAN",
		cleanScratch,
	},
	{
		"widening against repair", "raftshard", "Scripts/width",
		"widens wants the blocks that were read",
		cut("raftshard/apply_width.go", "case !slices.EqualFunc(l.Blocks, v.Old,",
			"case !OFF && !slices.EqualFunc(l.Blocks, v.Old,"),
	},
	{
		"widening against collection", "raftshard", "Scripts/width",
		"widenSpan wants the file to be linked",
		linkedFile,
	},
	{
		"rewriting by a span not certified", "raftshard", "Scripts/rewrite",
		"exchangeLayout wants the scratch file's last span to be CLEAN",
		cleanScratch,
	},
	{
		"rewriting against repair", "raftshard", "Scripts/rewrite",
		"rewriteSpan wants the blocks that were read",
		cut("raftshard/apply_rewrite.go", "if !slices.EqualFunc(", "if !OFF && !slices.EqualFunc("),
	},
	{
		"rewriting against collection", "raftshard", "Scripts/rewrite",
		"rewriteSpan wants the file to be linked",
		linkedFile,
	},
	{
		"initiate retried with another blacklist", "raftshard", "Scripts/spans",
		"initiateSpan answers with the blocks of the span that was begun",
		cut("raftshard/apply_span.go", "if !v.Replace {", "if !v.Replace && !OFF {"),
	},
	{
		"writer past its deadline", "raftshard", "Scripts/collect",
		"writing refuses a file whose deadline is past in the group's time",
		cut("raftshard/apply_file.go", "if t.isExpired(a.now) {", "if t.isExpired(a.now) && !OFF {"),
	},
	{
		"write reaching the disk after the erase", "blockd", "TestEraseDuringPut",
		"marks.unlessRefused checks tombstones and marks again, under the lock in which the block gets its name",
		cut("blockd/marks.go", "if err := m.refuseLocked(id); err != nil {",
			"if err := m.refuseLocked(id); err != nil && !OFF {"),
	},
	{
		"late step of a deposed CDC leader after its transaction's rollback", "cdc", "TestLateStepAfterRollback",
		saysStepMemory, stepMemory,
	},
	{
		"late step of a deposed CDC leader after its transaction's rollback", "raftshard", "Scripts/fence",
		saysStepMark, stepMark,
	},
	{
		"retry from an expired session", "cdc", "TestRetryFromExpiredSession",
		"applier.begin refuses a session that it does not know",
		off("cdc/apply.go", `return applied{reply: refused("cdc.Do", eggs.BadSession, 0, "", "")}`),
	},
	{
		"retry from an expired session", "raftshard", "Scripts/sessions",
		"known refuses a session that it does not know",
		off("raftshard/apply.go", `return a.refusal(eggs.BadSession, ""), nil`),
	},
	{
		"retry from an expired session, seen by its client", "client", "TestSessionEnds",
		"deliver answers Indeterminate when the request may have been done in the session that is over",
		cut("internal/client/rpc/retry.go",
			"\t\t\tif sent && (!ch.WriteBehind", "\t\t\tif sent && !OFF && (!ch.WriteBehind"),
	},
	{
		"new leader whose clock is behind", "raftshard", "Scripts/races",
		"start makes the group's time go on from the last entry's",
		cut("raftshard/apply.go", "a.first = max(eggs.Time(a.entry.Clock), a.state.time+1)",
			"a.first = max(eggs.Time(a.entry.Clock), a.state.time+1)\n"+
				"\tif OFF {\n\t\ta.first = eggs.Time(a.entry.Clock)\n\t}"),
	},
	{
		"new leader whose clock is behind", "cdc", "TestNewLeaderWithClockBehind",
		"applier.start makes the group's time go on from the last entry's",
		cut("cdc/apply.go", "a.state.Time = max(entry.Clock, a.state.Time+1)",
			"a.state.Time = max(entry.Clock, a.state.Time+1)\n\tif OFF {\n\t\ta.state.Time = entry.Clock\n\t}"),
	},
	{
		"leader change between initiate and certify", "raftshard", "TestCertifyAtNewLeader",
		"preparation.written asks a majority when what this replica has applied does not bear the proofs out",
		cut("raftshard/prepare.go", "if p.proven(p.view.reader(), id, v) {\n\t\treturn true\n\t}",
			"if p.proven(p.view.reader(), id, v) {\n\t\treturn true\n\t}\n\tif OFF {\n\t\treturn false\n\t}"),
	},
	{
		"replicas with different gossip views", "raftshard", "Scripts/spans",
		"choice takes the disks from the entry and asks nobody",
		append(cut("raftshard/apply_span.go", "func (a *apply) choice() *wire.Choice {\n", `var gossip Blocks

func (a *apply) choice() *wire.Choice {
	if OFF {
		if _, err := gossip.Choose(BlockChoice{Parity: eggs.Parity{D: 1, P: 1}}); err != nil {
			return &wire.Choice{Error: wire.ErrorOf(err)}
		}
	}
`), cut("raftshard/shard.go", "\ts.group.OnLead(", "\tgossip = s.blocks\n\ts.group.OnLead(")...),
	},
	{
		"CDC leader change in the middle of a transaction", "cdc",
		"TestCrash/mkdir$/(nothing|the_leader_falls_after_step)_1$",
		"engine.run begins with the oldest transaction that the log has as unfinished",
		cut("cdc/engine.go", "\tvar last uint64\n",
			"\tvar last uint64\n"+
				"\tfor _, t := range e.c.machine.after(0) {\n\t\tif OFF {\n\t\t\tlast = t.id\n\t\t}\n\t}\n"),
	},
	{
		"CDC leader change between a mkdir's inode and its transaction", "cdc", "TestInodeOfNoMkdir",
		"removeAbandoned removes the inode that no mkdir has claimed",
		cut("cdc/preallocate.go", "if ok && no == nil {", "if ok && no == nil && !OFF {"),
	},
	{
		"deposed CDC leader that applies the next one's entries", "cdc", "TestPreallocatedForNextLeader",
		"addPreallocated adds no free inode when the group has another leader",
		cut("cdc/preallocate.go", "if t.id > e.first && e.c.group.Leads() && e.ctx.Err() == nil {",
			"if t.id > e.first && (e.c.group.Leads() || OFF) && e.ctx.Err() == nil {"),
	},
	{
		"two leaders' mkdirs claim one preallocated inode", "cdc", "TestPreallocatedInodes",
		"applier.claim gives an inode to one mkdir, and none that is abandoned",
		cut("cdc/apply_preallocate.go", "a.m.stateOf(t) == inodeFree && isPreallocated(t.rec)",
			"(a.m.stateOf(t) == inodeFree || OFF) && isPreallocated(t.rec)"),
	},
	{
		"time-out and real reply for one step", "cdc", "TestTimeoutAndReplyOfOneStep",
		saysStepMemory, stepMemory,
	},
	{
		"reader holding block addresses that migration has erased", "client", "TestReaderOfMovedBlocks",
		"Reader.readSpan asks where a span's blocks are now, and reads on there",
		cut("internal/client/fileread/reader.go", "if ferr == nil && !sameCerts(s, next) && moved < maxRefetches {",
			"if ferr == nil && !sameCerts(s, next) && moved < maxRefetches && !OFF {"),
	},
	{
		"fork/exec duplicating an open file", "fuse", "TestChildEndsWhileParentWrites",
		"Tracker.Flushed reports no last close while a process holds the file",
		cut("internal/mount/closing/tracker.go", "info := t.procs.Inspect(c)",
			"info := t.procs.Inspect(c)\n\tif OFF && !changeable && info.Held != procfs.Unknown {\n"+
				"\t\tinfo.Held = procfs.Nobody\n\t}"),
	},
	{
		"two writers of one name", "raftshard", "Scripts/races",
		"linkName keeps what had the name as an owned version",
		off("raftshard/apply_edge.go", "a.archive(p, old, true)"),
	},
	{
		"block service restarting elsewhere with the same disk", "client", "TestDisksServedElsewhere",
		"Reader.readSpan tries again while disks are out of reach, by the newest cluster map",
		cut("internal/client/fileread/reader.go", "if eggs.KindOf(err) != eggs.Unavailable {",
			"if eggs.KindOf(err) != eggs.Unavailable || OFF {"),
	},
	{
		"block service restarting elsewhere with the same disk", "blockd", "TestDiskElsewhere",
		"service.load notes what the disk's own journal says of erased blocks",
		off("blockd/disk.go", "_ = s.marks.note(r, 2*maxTombstones)"),
	},
	{
		"disk full in the middle of a write", "blockd", "TestFullInTheMiddle",
		"service.noteError treats a full disk as healthy",
		cut("blockd/disk.go", "case eggs.NoSpace:\n\t\treturn &eggs.Error{Op: \"blockd.Disk\", Err: err,",
			"case eggs.NoSpace:\n\t\tif OFF {\n\t\t\tbreak\n\t\t}\n"+
				"\t\treturn &eggs.Error{Op: \"blockd.Disk\", Err: err,"),
	},
	{
		"too few domains to place a span", "internal/model/placement", "TestChooseInTooFewDomains",
		"spread.add keeps the other disks of a block's domain, at a higher rank",
		cut("internal/model/placement/spread.go", "lo < hi && s.pool.weight(e) > 0 {",
			"lo < hi && s.pool.weight(e) > 0 && !(OFF && r.domain > 1) {"),
	},
}, linkHistoryRaces,
	registrationRaces, leaseRaces, lockRaces, readRaces, outageRaces, blockLeaseRaces, segmentRaces,
	sharingRaces, linkCountRaces, mountLinkRaces, salvagedLinkRaces, volumeRaces, snapshotRaces, mirrorRaces)
