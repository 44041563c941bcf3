package arch

// uploadRaces are those of files that write-behind uploads after their close.
var uploadRaces = []Race{
	{
		"deferred removal after a pending upload that fails", "client", "TestRemovalAfterFailedUpload",
		"mayDisplace makes it wait for the earlier uploads",
		cut("client/writebehind_ops.go", "if old.Target != 0 {", "if old.Target != 0 && !OFF {"),
	},
	{
		"synchronous removal after a pending upload that fails", "client", "TestRemovalAfterFailedUpload",
		"commit waits for the earlier uploads",
		cut("client/writebehind.go", "lease.Displaced(ch.verbs); ok {", "lease.Displaced(ch.verbs); ok && !OFF {"),
	},
	{
		"move over a file after a pending upload that fails", "client", "TestRemovalAfterFailedUpload",
		"transact waits for the earlier uploads",
		cut("client/writebehind.go", "DisplacedByCDC(r); ok {", "DisplacedByCDC(r); ok && !OFF {"),
	},
	{
		"removal between the failure of an upload and its report", "client", "TestRemovalAfterFailedUpload",
		"End keeps the failure until Sync takes it",
		off("internal/client/backlog/links.go", "q.addFailure(l, err)"),
	},
	{
		"recall while more uploads are pending than the cluster stores in time", "client", "TestRecallWithSlowDisks",
		"Admit waits for room in the window",
		cut("internal/client/backlog/uploads.go", "q.used+cost > q.window:", "q.used+cost > q.window && !OFF:"),
	},
	{
		"recall while a disk hangs", "client", "TestRecallWithHungDisk",
		"a pending span is relocated after pendingStall",
		cut("client/writebehind_upload.go", "if u.pending != nil {", "if u.pending != nil && !OFF {"),
	},
	{
		"recall while a disk hangs and there is no spare", "client", "TestRecallWithoutSpareDisk",
		"a pending span is narrowed at once",
		cut("client/writebehind_upload.go", "if u.pending == nil {", "if u.pending == nil || OFF {"),
	},
	{
		"crash between the removal of a file and the link of its copy", "client", "TestRemovalWaitsForLink",
		"barriers wait for the links of earlier files",
		cut("client/writebehind_ops.go", "p.content.size() > 0 {", "p.content.size() > 0 && !OFF {"),
	},
	{
		"recall of a removal while another shard is down", "client", "TestRemovalWaitsForLink",
		"a removal is not deferred behind a link in another group",
		cut("internal/client/backlog/links.go", "return l.group != g &&", "return l.group != g && !OFF &&"),
	},
	{
		"unlock between the loss of a file and a removal", "internal/mount/vfs", "TestUnlockKeepsBanOnRemovals",
		"an unlock calls Flush, which leaves the failure to Sync",
		cut("client/client.go", "b.awaitAll(ctx, false)", "b.awaitAll(ctx, OFF)"),
	},
	{
		"pending upload during an outage that outlasts the timeout", "client", "TestPendingUploadSurvivesOutage",
		"it waits as on a hard mount",
		cut("client/writebehind_upload.go", "return u.pending != nil ||", "return u.pending != nil && !OFF ||"),
	},
	{
		"refusal of one of several links in a request", "client", "TestJoinedLinkIsRefused",
		"each is sent again by itself",
		cut("client/writebehind_join.go", "r == nil || r.refused:", "r == nil || r.refused && !OFF:"),
	},
	{
		"eviction while several links are pending under a lock", "client", "TestFenceOfJoinedLinks",
		"their request names the registrations of all",
		cut("client/writebehind_join.go", "ch.fence = fence", "if !OFF {\n\t\t\tch.fence = fence\n\t\t}"),
	},
}
