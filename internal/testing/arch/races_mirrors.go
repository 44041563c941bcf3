package arch

// mirrorRaces are those of a replica's guards with writers, earlier mirrors, schedules and salvage.
var mirrorRaces = []Race{
	{
		"paused mirror that writes after a takeover or a promotion", "raftshard", "TestGuardedVerbs",
		"a token must be that of the guard",
		cut("raftshard/apply_guard.go", "&& token != g.Token:", "&& token != g.Token && !OFF:"),
	},
	{
		"late guard of a fenced mirror", "raftshard", "TestLateGuards", "a shard refuses an older version",
		cut("raftshard/apply_guard.go", "case v.Version < old.Version:", "case v.Version < old.Version && !OFF:"),
	},
	{
		"late first stage of a guard", "raftshard", "TestLateGuards", "the stages of one version only advance",
		cut("raftshard/apply_guard.go", "&& v.Stage <= old.Stage:", "&& v.Stage <= old.Stage && !OFF:"),
	},
	{
		"transaction of a fenced mirror that begins late", "cdc", "TestReplicaTransactions",
		"a token must be that of the record",
		cut("cdc/mirrors.go", "if r.MirrorToken != 0 &&", "if !OFF && r.MirrorToken != 0 &&"),
	},
	{
		"mirror of a volume that is being removed", "cdc", "TestMirrorAndVolumeRemoval", "putMirror refuses",
		cut("cdc/mirrors.go", "case creates && a.m.removesVolume(m.Volume):",
			"case creates && a.m.removesVolume(m.Volume) && !OFF:"),
	},
	{
		"schedule that is due during a round", "cdc", "TestScheduleOnReplica", "it waits for the round's snapshot",
		cut("cdc/mirrors.go", `if round == "" {`, `if round == "" || OFF {`),
	},
	{
		"write-behind that is granted again while a volume becomes a replica", "client", "TestFollowDuringWriteBehind",
		"a guard that is not open ends write-behind",
		cut("raftshard/apply_guard.go", "if !m.guards.Load() {", "if !m.guards.Load() || OFF {"),
	},
}
