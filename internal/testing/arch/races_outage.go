package arch

// outageRaces are those of a mount with the kernel's cached paths, and with processes that die while they wait.
var outageRaces = []Race{
	{
		"a stale path uses up the one ESTALE that O_TRUNC needs", "fuse", "TestStalePathsAreWalkedAgain",
		"takeRetry counts that ESTALE as the first OPEN",
		cut("internal/mount/vfs/open.go", "second := by.lastTry",
			"second := by.lastTry && !OFF\n\tisPrivate = isPrivate && !OFF"),
	},
	{
		"a lookup of the new path overtakes a change by the old one", "internal/mount/vfs", "TestFormerNameIsChecked",
		"pathCheck.show has other threads' changes refused once",
		cut("internal/mount/vfs/paths.go", "if known && s.at != at {", "if known && s.at != at && !OFF {"),
	},
	{
		"a killed writer leaves /proc before its close is inspected", "fuse", "TestKilledWriterIsRemembered",
		"Inspector.Inspect uses what was remembered when the request was abandoned",
		cut("internal/mount/procfs/close.go", "in.departed.find(c.PID); d != nil {",
			"in.departed.find(c.PID); d != nil && !OFF {"),
	},
	{
		"a request overtakes an abandoned one", "fuse", "TestKilledDuringChange",
		"requests.begin waits for the abandoned requests of its scope",
		cut("fuse/requests.go", "if o.waits && a.holds &&", "if o.waits && !OFF && a.holds &&"),
	},
	{
		"an evicted mount first learns of its file's move", "internal/mount/vfs", "TestEvictionAtEveryWait//linked",
		"Holder.Transfer checks the old lease after the grant",
		off("internal/mount/leasing/holder.go", "old, err = h.Refresh(ctx, !old.Lost)"),
	},
	{
		"an eviction between a grant and its lookup", "internal/mount/vfs", "TestEvictionAtEveryWait/in_place/shared",
		"Holder.Located checks the lease after the lookup",
		cut("internal/mount/leasing/holder.go", "if err == nil && !s.Lost {", "if err == nil && (!s.Lost || OFF) {"),
	},
	{
		"a file is moved while its writer is a silent delegate", "internal/mount/vfs", "TestMoveAwaitsSilentDelegate",
		"the move waits for the eviction",
		cut("internal/mount/vfs/lease_moves.go", "s.Trusted || !m.writeOnce", "s.Trusted || !OFF && !m.writeOnce"),
	},
	{
		"an eviction within an exclusive rename", "internal/mount/vfs", "TestEvictionAtEveryWait/exclusive",
		"renameNew confirms the name after its last wait",
		off("internal/mount/vfs/dir.go", "err = leases.ConfirmName(ctx, to.dir, to.name)"),
	},
	{
		"a file gets a new version while a chmod waits", "internal/mount/vfs", "TestEvictionAtEveryWait/chmod",
		"changeCurrent counts at most a second for each try",
		cut("internal/mount/vfs/attr_published.go", "waited < maxLinkWait; waited +=",
			"waited < maxLinkWait && !(OFF && waited > 0 && time.Since(start) > maxLinkWait); waited +="),
	},
}
