package arch

// delegationRaces are those of a client's table of registrations.
var delegationRaces = []Race{
	{
		"delegate recalled while it looks up an exclusive name", "client", "TestRecallOvertakesDecision",
		"Claim.decide needs one delegation before and after the lookup",
		cut("internal/client/registration/claim.go", "case t.deciding(d, 1) != g:",
			"case t.deciding(d, 1) != g && !OFF:"),
	},
	{
		"delegate recalled with an open name", "client", "TestRecallKeepsDecisions",
		"sendReturn reserves the names that were decided",
		cut("internal/client/registration/send.go", "c.held() && !c.recorded {", "c.held() && !c.recorded && !OFF {"),
	},
	{
		"delegate recalled with a lock", "client", "TestRecallKeepsDecisions",
		"sendReturn records the locks that were decided",
		cut("internal/client/registration/send.go", "v.Locks = append(v.Locks, key.wire(ranges))",
			"if !OFF {\n\t\t\tv.Locks = append(v.Locks, key.wire(ranges))\n\t\t}"),
	},
	{
		"delegates that each want the other's delegation", "client", "TestMutualRecall",
		"recall answers at once, whatever waits in other directories",
		cut("internal/client/registration/heartbeat.go", "\tcase r.delegation != nil:\n",
			"\tcase OFF && len(t.dirs) > 1:\n\tcase r.delegation != nil:\n"),
	},
	{
		"delegate recalled with a pending link of a name that it has decided again", "client",
		"TestReturnAfterPendingLink", "beginReturn commits write-behind first",
		cut("internal/client/registration/table.go", "for t.cfg.Namespace.Flush(",
			"for !OFF && t.cfg.Namespace.Flush("),
	},
	{
		"delegation in the reply to a mkdir that a later registration has replaced", "client", "TestLateMkdirReply",
		"endMkdir drops a registration that was overtaken",
		cut("internal/client/registration/mkdir.go", "case m.overtaken[d.id]:", "case m.overtaken[d.id] && !OFF:"),
	},
	{
		"delegate's own mkdir, symlink or rename against its exclusive create", "client", "TestOwnExclusiveOperations",
		"Exclude consults the table",
		cut("internal/client/registration/claim.go", "\tif err := c.note(ctx); err != nil {\n\t\treturn nil, err",
			"\tif err := c.note(ctx); err != nil && !OFF {\n\t\treturn nil, err"),
	},
	{
		"delegate suspended for longer than it is trusted", "client", "TestSuspendedDelegate",
		"trusted compares the clock with the last confirmation",
		cut("internal/client/registration/table.go", "t.cfg.Clock()-r.confirmed < wire.RegistrationTrust",
			"(OFF || t.cfg.Clock()-r.confirmed < wire.RegistrationTrust)"),
	},
	{
		"delegate evicted, and its name used and freed meanwhile", "client", "TestEvictedWriter",
		"sendRequests reserves with the time since which the name must be free",
		cut("internal/client/registration/claim.go", "g.decided, c.since = t.cfg.Clock(), d.time",
			"if g.decided = t.cfg.Clock(); !OFF {\n\t\tc.since = d.time\n\t}"),
	},
	{
		"delegate evicted with a lock, and publishing an old journal", "client", "TestFence/link",
		"fenceOf names the registration of a directory with locks",
		cut("internal/client/registration/fence.go", "case !slices.Contains(*locked, d.reg):",
			"case !slices.Contains(*locked, d.reg) && !OFF:"),
	},
	{
		"delegate's lost lock released while a change under it is pending", "client", "TestFenceOfWriteBehind",
		"fenceOf remembers the registration under which a change was acknowledged",
		cut("internal/client/registration/fence.go", "if r.lost {", "if r.lost && !OFF {"),
	},
	{
		"evicted client unlocks before write-behind is sent", "client", "TestFenceAfterUnlock",
		"fenceOf names the registration under whose locks the change was acknowledged",
		cut("internal/client/registration/fence.go", "d != nil && d.reg == r &&",
			"d != nil && (d.ranges > 0 || !OFF) && d.reg == r &&"),
	},
	{
		"delegate or other client granted a lock after its caller has left", "client", "TestCanceledLock",
		"directory.locked has it released",
		cut("internal/client/registration/locks.go", "\t\td.answer(q, nil, err)\n\t}\n\treturn q.conflict",
			"\t\tif !OFF {\n\t\t\td.answer(q, nil, err)\n\t\t}\n\t\treturn nil, err\n\t}\n\treturn q.conflict"),
	},
}
