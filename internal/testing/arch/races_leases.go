package arch

import "slices"

// leaseRaces are those of directories that are leased or delegated to clients.
var leaseRaces = slices.Concat(delegationRaces, uploadRaces, directoryRaces, []Race{
	{
		"lease given while the directory changes", "internal/model/lease", "TestGrantDuringChange",
		saysGrantChanging, grantChanging,
	},
	{
		"lease given while the directory changes", "internal/model/lease", "TestModel",
		saysGrantChanging, grantChanging,
	},
	{
		"lease given after the caller of a change gave up", "internal/testing/sim", "TestLeaseAfterUnknownOutcome",
		"landed ends no change whose outcome is unknown",
		cut("raftshard/leader_leases.go", "if errors.Is(err, eggs.Indeterminate) && len(c.touched) > 0 {",
			"if errors.Is(err, eggs.Indeterminate) && len(c.touched) > 0 && !OFF {"),
	},
	{
		"change against the lease of another client", "internal/model/lease", "TestRecallIsAwaited",
		saysAwaitRecalls, awaitRecalls,
	},
	{
		"change against the lease of another client", "internal/model/lease", "TestModel",
		saysAwaitRecalls, awaitRecalls,
	},
	{
		"two changes against the lease of another client", "internal/model/lease", "TestRecallOfAnotherChange",
		"recall returns the unanswered recalls of earlier changes too",
		cut("internal/model/lease/table.go", "if r.holder.id != except && !r.over(now) &&",
			"if r.holder.id != except && !OFF && !r.over(now) &&"),
	},
	{
		"change against a holder that is stopped", "internal/model/lease", "TestSilentHolder",
		"a recall lapses when the holder trusts its leases no more",
		cut("internal/model/lease/table.go", "begun: now, lapse: h.lastSeen.Add(Lapse),",
			"begun: now, lapse: h.lastSeen.Add(Lapse),\n\t\t}\n\t\tif OFF {\n\t\t\tr.lapse = now"),
	},
	{
		"holder that goes on after a change did not wait for it any longer", "internal/model/lease", "TestSilentHolder",
		"Renew renews nothing for a holder that has recalls to answer",
		cut("internal/model/lease/table.go", "if len(unanswered) == 0 {\n\t\th.lastSeen",
			"if len(unanswered) == 0 || OFF {\n\t\th.lastSeen"),
	},
	{
		"lease given to a holder that has a recall to answer", "internal/model/lease", "TestLeaseBesideRecall",
		"Grant refuses such a holder",
		cut("internal/model/lease/table.go", "if len(h.pending) > 0 ||", "if len(h.pending) > 0 && !OFF ||"),
	},
	{
		"holder with more recalls than are remembered", "internal/model/lease", "TestManyRecalls",
		"recall forgets no holder that may trust other leases",
		cut("internal/model/lease/table.go", "len(h.pending) >= limit && h.silent(now)",
			"len(h.pending) >= limit && (h.silent(now) || OFF)"),
	},
	{
		"holder whose answer to a recall was lost", "internal/model/lease", "TestLostAcknowledgement",
		"Grant gives such a holder another generation",
		cut("internal/model/lease/table.go", "\t\tt.forget(h)\n\t\th = t.holder(id, now)\n",
			"\t\tif OFF {\n\t\t\tclear(h.pending)\n\t\t} else {\n\t\t\tt.forget(h)\n\t\t}\n"+
				"\t\th = t.holder(id, now)\n"),
	},
	{
		"change of a file against the lease of its directory", "internal/model/lease", "TestFileOfLeasedDirectory",
		"recall asks the holders that have got a file when it changes",
		cut("internal/model/lease/table.go", "if h.id != except && (h.leases > 0 ||",
			"if h.id != except && !OFF && (h.leases > 0 ||"),
	},
	{
		"lease given while a file of the directory changes", "internal/model/lease", "TestFileOfLeasedDirectory",
		"Grant notes which files are being changed",
		cut("internal/model/lease/table.go", "for file := range t.files {\n",
			"for file := range t.files {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}\n"),
	},
	{
		"change of a file while it is listed for a new holder", "internal/model/lease", "TestHolderWithoutFile",
		"Grant.Covers covers no file that has changed since the grant",
		cut("internal/model/lease/table.go", "!g.t.events.since(g.seen, file)",
			"(OFF || !g.t.events.since(g.seen, file))"),
	},
	{
		"change of a file while a reply tells a new holder of it", "internal/model/lease", "TestHolderWithoutFile",
		"Change.Covers covers no file that has changed since the reply began",
		cut("internal/model/lease/change.go", "c.t.events.since(c.seen, id) {",
			"c.t.events.since(c.seen, id) && !OFF {"),
	},
	{
		"two clients change the attributes of one file", "internal/model/lease", "TestFileOfLeasedDirectory",
		"Change.Covers covers no file that another client is changing",
		cut("internal/model/lease/change.go", "return c.t.files[id] == own", "return c.t.files[id] == own || OFF"),
	},
	{
		"leader and holder die together", "internal/model/lease", "TestNewLeader",
		saysAwaitReady, awaitReady,
	},
	{
		"leader and holder die together", "internal/model/lease", "TestModel",
		saysAwaitReady, awaitReady,
	},
	{
		"leader and holder die together", "internal/testing/sim", "TestNewLeaderWaitsForHolders",
		"leaseTable lets changes wait after an election",
		cut("raftshard/leader_leases.go", "ready = since.Add(lease.Lapse)",
			"if !OFF {\n\t\t\tready = since.Add(lease.Lapse)\n\t\t}"),
	},
	{
		"leader dies after its first lease", "internal/testing/sim", "TestNewLeaderWaitsForHolders",
		"grant has the group remember that there are leases, before the first one",
		cut("raftshard/leader_leases.go", "len(open) > 0 || late || !s.machine.leased.Load() {",
			"len(open) > 0 || late || !s.machine.leased.Load() && !OFF {"),
	},
	{
		"new leader asked before it has applied all", "internal/testing/sim", "TestQueryBeforeNewLeaderHasApplied",
		"ask begins again when its read has told of leases",
		cut("raftshard/query.go", "if !knew && s.machine.leased.Load() {",
			"if !knew && !OFF && s.machine.leased.Load() {"),
	},
	{
		"lease renewed by a deposed leader", "internal/testing/sim", "TestDeposedLeaderKeepsNoLeases",
		"keep asks a majority",
		cut("raftshard/leader_leases.go",
			"\tview, err := s.group.Read(ctx) // a majority says that no later leader was elected before",
			"\tif OFF {\n\t\treturn &wire.KeptLease{Group: uint32(s.id), Term: t.term, Generation: generation}, nil\n"+
				"\t}\n"+
				"\tview, err := s.group.Read(ctx) // a majority says that no later leader was elected before"),
	},
	{
		"leader stopped, deposed, elected again", "internal/testing/sim", "TestReelectedLeaderKeepsNoLeases",
		"keep renews only leases of the present term",
		cut("raftshard/leader_leases.go", "\tif !s.confirmed(ctx, t) {", "\tif !s.confirmed(ctx, t) && !OFF {"),
	},
	{
		"leader deposed and elected again between a lease and its look-up", "internal/testing/sim",
		"TestLeaseOfEarlierTerm",
		"ask tells of a lease only while the term goes on in which it was given",
		cut("raftshard/query.go", "reading != nil && !s.confirmed(ctx, reading.table), nil",
			"reading != nil && !s.confirmed(ctx, reading.table) && !OFF, nil"),
	},
	{
		"change that waits for a holder, and a new leader", "internal/testing/sim", "TestChangeOfEarlierTerm",
		"an entry names the term in which the holders were asked, and does nothing in another",
		cut("raftshard/prepare.go", "Request: req, Term: t.term,",
			"Request: req, Term: map[bool]uint64{false: t.term}[OFF],"),
	},
	{
		"late copy of a change that its client gave up", "internal/testing/sim", "TestLateCopyOfChange",
		"holder.replace makes the client another holder, whose leases the copy recalls",
		cut("client/lease_holder.go", "\th.replaced.Do(func() {\n",
			"\tif OFF {\n\t\treturn\n\t}\n\th.replaced.Do(func() {\n"),
	},
	{
		"steps of two directories, one with a holder that is stopped", "internal/testing/sim",
		"TestStepsBesideStoppedHolder",
		"doSteps answers a step that would have to wait",
		cut("raftshard/leader_steps.go", "changes[i].Wait(soon)",
			"changes[i].Wait(map[bool]context.Context{false: soon, true: ctx}[OFF])"),
	},
	{
		"look-up by one thread while another changes the same", "internal/model/lease", "TestLocalChange",
		saysDoubtOwn, doubtOwn,
	},
	{
		"look-up by one thread while another changes the same", "internal/model/lease", "TestModel",
		saysDoubtOwn, doubtOwn,
	},
	{
		"stat of a directory by one thread while another changes its names", "internal/model/lease", "TestLocalChange",
		"Cache.Attr knows no times of a directory whose names this client changes",
		cut("internal/model/lease/cache.go", "m == nil || m.changes == 0 {", "m == nil || m.changes == 0 || OFF {"),
	},
	{
		"own change that is answered before an earlier look-up", "internal/model/lease",
		"TestLocalChangeOvertakesReply",
		"Granted ignores names that were changed after the question",
		cut("internal/model/lease/reply.go", "if c.stale(q, Touch{Inode: reply.Dir, Name: e.Name}) {",
			"if c.stale(q, Touch{Inode: reply.Dir, Name: e.Name}) && !OFF {"),
	},
	{
		"own change that is answered before an earlier listing", "internal/model/lease",
		"TestLocalChangeOvertakesListing",
		"reconcile invalidates names that were changed after the question",
		cut("internal/model/lease/reply.go", "d.names[t.Name] == nil && c.stale(q, t) {",
			"d.names[t.Name] == nil && c.stale(q, t) && !OFF {"),
	},
	{
		"two changes of one name by one client", "internal/model/lease", "TestTwoLocalChanges",
		"LocalChange.End is sure of a name only when no other change of it came in between",
		cut("internal/model/lease/local_change.go", "if !unraced[Touch{Inode: out.Dir, Name: e.Name}] {",
			"if !unraced[Touch{Inode: out.Dir, Name: e.Name}] && !OFF {"),
	},
	{
		"two changes in one directory, one of them answered from memory", "internal/model/lease",
		"TestChangeWithoutOutcome",
		"LocalChange.End marks attributes that it was not told of",
		off("internal/model/lease/local_change.go", "c.mark(Touch{Inode: t.Inode}).event = c.events"),
	},
	{
		"recall that arrives before the answer that gave the lease", "internal/model/lease", "TestRecallOvertakesReply",
		"Granted takes no directory that was recalled after the question",
		cut("internal/model/lease/reply.go", "g == nil || c.stale(q, recalled(reply.Dir)) {",
			"g == nil || c.stale(q, recalled(reply.Dir)) && !OFF {"),
	},
	{
		"recall of a file that arrives before the answer that told of it", "internal/model/lease",
		"TestRecallOvertakesReply",
		"Granted takes no attributes that were recalled after the question",
		cut("internal/model/lease/reply.go", "c.stale(q, recalled(e.Target))) {",
			"c.stale(q, recalled(e.Target)) && !OFF) {"),
	},
	{
		"recall that arrives before the answer to the holder's own change", "internal/model/lease",
		"TestRecallOvertakesOutcome",
		"LocalChange.End takes no names of a directory that was recalled meanwhile",
		cut("internal/model/lease/local_change.go", "d != nil && !c.stale(o.Request, recalled(out.Dir)) {",
			"d != nil && (OFF || !c.stale(o.Request, recalled(out.Dir))) {"),
	},
	{
		"recall of a directory that arrives before the answer to a change of its file", "internal/model/lease",
		"TestRecallOvertakesOutcome",
		saysLeaseIsOlder, leaseIsOlder,
	},
	{
		"change of a file by its id before its directory is leased", "internal/model/lease",
		"TestOutcomeOlderThanLease",
		saysLeaseIsOlder, leaseIsOlder,
	},
	{
		"stat of a directory whose later state a caller knows already", "internal/model/lease",
		"TestObservedAttributes",
		"observe drops attributes that are older",
		cut("internal/model/lease/reply.go", "c.ctime(d.attr) < d.observed {",
			"c.ctime(d.attr) < d.observed && !OFF {"),
	},
	{
		"answer to a change after a caller was told of a later one", "internal/model/lease", "TestObservedAttributes",
		"LocalChange.End takes no attributes that are older than what was shown",
		cut("internal/model/lease/local_change.go", "c.ctime(a) >= d.observed &&",
			"(OFF || c.ctime(a) >= d.observed) &&"),
	},
	{
		"change by its id of a file that its maker has not sent yet", "internal/model/lease", "TestChangeOfUnsentFile",
		"recall waits for who may have made the file",
		cut("internal/model/lease/table.go", "exclusives[h] || h.exclusive", "exclusives[h] || h.exclusive && !OFF"),
	},
	{
		"reading by its id of a file whose name was not sent yet", "client", "TestPendingLinkOfLargeFile",
		"getSpans notes that the file is unfinished",
		cut("raftshard/query_spans.go", "a.maybeUnsent = true", "a.maybeUnsent = !OFF"),
	},
	{
		"holder stopped for longer than its leases last", "internal/model/lease", "TestPause",
		saysTrustClock, trustClock,
	},
	{
		"holder stopped for longer than its leases last", "internal/model/lease", "TestModel",
		saysTrustClock, trustClock,
	},
	{
		"question while another client answers from before its own change", "internal/model/lease",
		"TestReadRecallsExclusiveLease",
		"Read recalls the exclusive leases of others",
		cut("internal/model/lease/exclusive.go", "if x.exclusive != nil && x.exclusive.id != holder {",
			"if x.exclusive != nil && x.exclusive.id != holder && !OFF {"),
	},
	{
		"exclusive lease given while somebody reads", "internal/model/lease", "TestExclusiveLeaseDuringRead",
		"Exclusively refuses a directory about which others ask",
		cut("internal/model/lease/exclusive.go", "t.reading[reader{dir, 0}] > t.reading[reader{dir, id}] ||",
			"t.reading[reader{dir, 0}] > t.reading[reader{dir, id}] && !OFF ||"),
	},
	{
		"question to a new leader, while an exclusive lease of the last one is trusted", "internal/model/lease",
		"TestReadAtNewLeader", "Reading.Wait waits until the table is ready",
		cut("internal/model/lease/exclusive.go", "if err := q.t.Ready(ctx, false); err != nil {",
			"if OFF {\n\t} else if err := q.t.Ready(ctx, false); err != nil {"),
	},
	{
		"answer about leases that comes late", "internal/model/lease", "TestDelayedReply",
		"leases are trusted from when the question was sent",
		cut("internal/model/lease/reply.go", "g.until = max(g.until, q.sent+Trust)",
			"if g.until = max(g.until, q.sent+Trust); OFF {\n\t\tg.until = c.now() + Trust\n\t}"),
	},
	{
		"lease of another term or generation renewed", "internal/model/lease", "TestVoidLeases",
		"Cache.dir drops a directory whose lease is another one",
		cut("internal/model/lease/cache.go",
			"g == nil || g.term != d.term || g.generation != d.generation {\n\t\tc.drop",
			"g == nil || (g.term != d.term || g.generation != d.generation) && !OFF {\n\t\tc.drop"),
	},
	{
		"two clients reserve a name, and the first one's lease has lapsed", "client", "TestExclusiveOutlivesLease",
		"Claim.obtain returns when the shard has the reservation or the delegation",
		cut("internal/client/registration/claim.go", "\tif !c.Exclusive {\n\t\td.claims[c]",
			"\tif OFF && c.Exclusive {\n\t\treturn nil\n\t}\n\tif !c.Exclusive {\n\t\td.claims[c]"),
	},
	{
		"change under the lease of the last leader, after the next one has asked for all", "internal/model/lease",
		"TestSeal", "Seal stops applying changes locally",
		cut("internal/model/lease/reply.go", "g.sealed = true", "g.sealed = !OFF"),
	},
	{
		"name reserved before the directory was leased", "client", "TestWriteBehindBesideOldReservation",
		"browse lets nobody write behind beside reservations",
		cut("raftshard/query_browse.go", "g.exclusive && !reserves(a.r, dir)",
			"g.exclusive && (OFF || !reserves(a.r, dir))"),
	},
	{
		"released client cut off with a name that it reserved without asking", "client", "TestLinkOfReleasedClient",
		"linkFile refuses a name that was used since it was reserved",
		cut("raftshard/apply_file.go", "if v.IfAbsent && a.usedSince(", "if v.IfAbsent && !OFF && a.usedSince("),
	},
	{
		"rename against unlink, rename and move of the same name", "cdc", "TestRenameAgainstTheRest",
		"checkUnlocked refuses an edge that another transaction has locked",
		cut("raftshard/apply_edge.go", "if e.Locked != 0 && e.Locked != a.req.Fence.GetTransaction() {",
			"if e.Locked != 0 && e.Locked != a.req.Fence.GetTransaction() && !OFF {"),
	},
	{
		"recall of a directory with changes that were not sent yet", "client", "TestPendingChangesAreAwaited",
		"leaseNode.watch sends them before it answers",
		cut("client/lease_nodes.go", "if !dirty.isDirty(n.h, r) ||", "if OFF || !dirty.isDirty(n.h, r) ||"),
	},
	{
		"fsync while changes are on their way", "client", "TestPendingChangesAreAwaited",
		"Sync waits for all that returned before",
		cut("client/writebehind.go", "if err := b.wait(ctx, b.affecting(nil)); err != nil {",
			"if OFF {\n\t} else if err := b.wait(ctx, b.affecting(nil)); err != nil {"),
	},
	{
		"two changes of attributes that are sent as one", "client", "TestPendingAttributes",
		"add keeps what the first one said",
		cut("client/writebehind_ops.go", "op.set.add(s)", "if op.set.add(s); OFF {\n\t\t\top.set.SetAttr = s\n\t\t}"),
	},
	{
		"batch that is sent before the previous one is committed", "client", "TestBatchOrder",
		"batchLoop sends one after the other",
		cut("client/writebehind_batch.go", "\t\tfinished := make(chan struct{})\n",
			"\t\tif OFF {\n\t\t\tgo b.send(batch)\n\t\t\tcontinue\n\t\t}\n\t\tfinished := make(chan struct{})\n"),
	},
	{
		"batch of which one group commits nothing", "client", "TestOneShardStuck",
		"batchLoop waits for a second",
		cut("client/writebehind_batch.go", "\t\t\tb.markOverdue(batch)\n",
			"\t\t\tif OFF {\n\t\t\t\t<-finished\n\t\t\t}\n\t\t\tb.markOverdue(batch)\n"),
	},
	{
		"snapshot of all groups while changes were not sent yet", "client", "TestPendingChangesAreAwaited",
		"FlushHolders has them sent first",
		cut("raftshard/leader_exclusive.go", "r, err := s.beginUnknown(ctx, &wire.ShardQuery{}, nil)\n",
			"if OFF {\n\t\treturn nil\n\t}\n\tr, err := s.beginUnknown(ctx, &wire.ShardQuery{}, nil)\n"),
	},
	{
		"list of what was removed while the removal was not sent yet", "client", "TestPendingChangesAreAwaited",
		"asked names the directory",
		cut("raftshard/leader_exclusive.go", "add(x.ListSnapshots.GetDir())",
			"if !OFF {\n\t\t\tadd(x.ListSnapshots.GetDir())\n\t\t}"),
	},
	{
		"question about a file of which only its maker knows", "client", "TestPendingChangesAreAwaited",
		"look notes that the file is young",
		cut("raftshard/leader_exclusive.go", "a.maybeUnsent = true\n\t}\n}", "a.maybeUnsent = !OFF\n\t}\n}"),
	},
	{
		"exclusive lease while another holder has not answered", "internal/model/lease",
		"TestExclusiveLeaseAfterRecall",
		"trusted knows recalls that nobody waits for",
		cut("internal/model/lease/table.go", "return r.holder != except && !r.over(now) })",
			"return !OFF && r.holder != except && !r.over(now) })"),
	},
})
