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
}
