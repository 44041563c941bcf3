package arch

// directoryRaces are those of transactions in one step, and of an rmdir with write-behind.
var directoryRaces = []Race{
	{
		"the cluster's version rises in the middle of a transaction", "cdc", "TestVersionRisesInTransaction",
		"the engine follows the choice in the transaction's record",
		cut("cdc/rmdir.go", "if s.t.rec.OneStep {",
			"if s.t.rec.OneStep || OFF && isOneStep(s.e.c.machine.Facts().Protocol, s.t.rec.Request, 0) {"),
	},
	{
		"eviction before a transaction of one step", "cdc", "TestFenceThroughCoordinator",
		"the step names the registrations in both directories",
		cut("cdc/registrations.go", "if s.t.rec.OneStep {", "if s.t.rec.OneStep && !OFF {"),
	},
	{
		"an rmdir overtakes pending unlinks", "client", "TestRmdirBesidePendingChanges",
		"transact waits for them after NotEmpty, and repeats it",
		cut("client/writebehind.go", "eggs.KindOf(err) != eggs.NotEmpty {",
			"eggs.KindOf(err) != eggs.NotEmpty || OFF {"),
	},
	{
		"an rmdir overtakes another pending change", "client", "TestRmdirBesidePendingChanges",
		"followsUnlinks allows nothing but unlinks",
		cut("client/writebehind.go", "return !op.isUnlink() }", "return !op.isUnlink() && !OFF }"),
	},
}
