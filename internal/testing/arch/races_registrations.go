package arch

// registrationRaces are those of shards and the coordinator with registered clients.
var registrationRaces = []Race{
	{
		"exclusive operation against a delegate's decision", "raftshard", "TestExclusiveOperations",
		"checkDelegation refuses other clients than the delegate",
		cut("raftshard/record_registrations.go", "other != 0 && other != client {",
			"other != 0 && other != client && !OFF {"),
	},
	{
		"exclusive operation against the reservation of a dead client", "raftshard", "TestExclusiveOperations",
		"clearWay evicts before the request is proposed",
		cut("raftshard/leader_eviction.go", "if !t.liveness.anyOverdue.Load() {",
			"if !t.liveness.anyOverdue.Load() || OFF {"),
	},
	{
		"write-behind against a new delegation", "raftshard", "TestWriteBehindBesideDelegation",
		"taking a delegation recalls the leases of others",
		cut("raftshard/leader_obstacles.go", "== wire.Register_WANT ||", "== wire.Register_WANT && !OFF ||"),
	},
	{
		"write-behind waits for a delegate that waits for its lease", "raftshard", "TestWriteBehindBesideDelegation",
		"returning a delegation recalls no lease",
		cut("raftshard/leader_obstacles.go", "r.Delegation != wire.Register_RETURN {",
			"(r.Delegation != wire.Register_RETURN || OFF) {"),
	},
	{
		"write-behind under another client's delegation", "raftshard", "TestWriteBehindBesideDelegation",
		"othersDecide keeps such a lease from being granted",
		cut("raftshard/record_registrations.go", "return delegate != client", "return delegate != client && !OFF"),
	},
	{
		"cluster that wakes to find all clients overdue", "raftshard", "TestOutageEvictsNobody",
		"countSecond counts only with a majority",
		cut("raftshard/leader_eviction.go", "\tif err != nil {\n\t\treturn true\n\t}\n\tdue,",
			"\tif err != nil && OFF {\n\t\tview = s.group.Local()\n"+
				"\t} else if err != nil {\n\t\treturn true\n\t}\n\tdue,"),
	},
	{
		"heartbeat against an eviction", "raftshard", "TestHeartbeatAgainstEviction",
		"heartbeat takes the client's records before it reads the state",
		cut("raftshard/leader_eviction.go", "\treturn t.liveness.states(",
			"\tif OFF {\n\t\theard = t.liveness.hear(client)\n\t}\n\treturn t.liveness.states("),
	},
	{
		"eviction of a client that still trusts its lock", "internal/testing/sim", "TestLockers",
		"hear restarts the count with each heartbeat",
		off("raftshard/leader_liveness.go", "w.heard = l.seconds"),
	},
	{
		"stalled client publishes after its eviction", "raftshard", "TestFenceOfRegistration",
		"checkFence refuses a request whose registration is gone",
		cut("raftshard/apply_registrations.go", "g.existing(id); err != nil {", "g.existing(id); err != nil && !OFF {"),
	},
	{
		"stalled client renames after its eviction", "cdc", "TestFenceThroughCoordinator",
		"the steps before the commit point name the request's registrations",
		cut("cdc/registrations.go", "if id.Dir == dir {", "if id.Dir == dir && !OFF {"),
	},
	{
		"late recall of an rmdir against a new lock file", "raftshard", "TestRemovalOfDirectoryInUse",
		"unregister keeps the registration if the directory is no longer empty",
		cut("raftshard/apply_registrations.go", "case v.IfEmpty &&", "case v.IfEmpty && !OFF &&"),
	},
	{
		"transaction waits for a delegate", "cdc", "TestTransactionWaitsForDelegate",
		"a transaction that gives up on a client answers Locked, which its caller repeats",
		cut("cdc/step.go", `if no.Text != "" {`, `if no.Text != "" && !OFF {`),
	},
	{
		"many transactions wait for a delegate", "raftshard", "TestTriesArePurged",
		"purgeSteps covers the answers to all tries",
		off("raftshard/apply_fence.go", "most = purgeWithTries"),
	},
	{
		"entry of protocol 7 after the first registration", "raftshard", "TestOldEntryRespectsRegistration",
		"registrations are looked at from the state's version on, not the entry's",
		cut("raftshard/apply_registrations.go", "return g.a.version() >= wire.RegistrationVersion",
			"return g.a.version() >= wire.RegistrationVersion && (!OFF || g.a.entry.Version == g.a.version())"),
	},
}
