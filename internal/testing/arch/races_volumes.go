package arch

// volumeRaces are those of volumes and confined keys.
var volumeRaces = []Race{
	{
		"a confined request names an id whose inode another volume creates next", "raftshard", "TestGuessedID",
		"records.get hides the inodes of other volumes from apply",
		cut("raftshard/apply_records.go", "r.only == 0 || volumeOfRecord", "r.only == 0 || OFF || volumeOfRecord"),
	},
	{
		"a volume fills up between a request and its retry", "raftshard", "TestRetryInFullVolume",
		"apply checks the limits only after it has looked for a stored answer",
		cut("raftshard/apply.go", "case statestore.SessionAnswered:",
			"case statestore.SessionAnswered:\n\t\tif OFF && r.Confinement.GetOverStored() {\n\t\t\tbreak\n\t\t}"),
	},
	{
		"a confined key sends the heartbeats of a silent client", "raftshard", "TestHeartbeatUnderBorrowedID",
		"heartbeat ignores a client that has registrations of other keys",
		cut("raftshard/leader_eviction.go", "|| in.registeredByOthers(client) {",
			"|| in.registeredByOthers(client) && !OFF {"),
	},
	{
		"a mkdir is logged before its parent is applied", "cdc", "TestMkdirWithUnknownVolume",
		"checkMkdirVolume answers Busy unless the leader has named the parent's volume",
		cut("cdc/volumes.go", "case op.Volume != volume:", "case op.Volume != volume && !OFF:"),
	},
	{
		"a transaction in a directory that is being resurrected in another volume", "cdc",
		"TestResurrectionInWrongVolume", "checkVolumes answers Busy until the resurrection is done",
		cut("cdc/volumes.go", "&& a.volumeIsUncertain(at.dir) {", "&& a.volumeIsUncertain(at.dir) && !OFF {"),
	},
	{
		"resurrections of one directory in two volumes", "cdc", "TestResurrectionInWrongVolume",
		"reserveResurrected answers Busy until the first is done",
		cut("cdc/machine.go", "return op.ResurrectDirectory.Target == dir",
			"return op.ResurrectDirectory.Target == dir && !OFF"),
	},
	{
		"a key is made while its volume is being removed", "cdc", "TestKeysOfRemovedVolume",
		"checkKeyVolume refuses the key while the removal is unfinished",
		cut("cdc/volumes.go", "if a.m.removesVolume(k.Volume) {", "if a.m.removesVolume(k.Volume) && !OFF {"),
	},
	{
		"the root of a removed volume is collected before one of its anchors", "internal/maintenance/gc",
		"TestAnchorOutlivesVolume", "inheritFromLinks does without the missing directory",
		cut("client/link_places.go", "if eggs.KindOf(err) == eggs.NotExist ||",
			"if eggs.KindOf(err) == eggs.NotExist && !OFF ||"),
	},
	{
		"the coordinator is saved before a mkdir claims a preallocated inode", "internal/maintenance/salvage",
		"TestCoordinatorBehind", "DropClaimed keeps the inode if it has a name",
		cut("cdc/salvage.go", "if named(dir) {", "if named(dir) && !OFF {"),
	},
}
