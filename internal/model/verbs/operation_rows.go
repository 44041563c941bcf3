package verbs

import "eggsfs/wire"

// operationRows has the columns of Operation: type, Kind, Protocol, touches, grows, limits and replica.
var operationRows = []Operation{
	{&wire.CdcRequest_OpenSession{}, Session, always, noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_Mkdir{}, Transaction, always,
		newName(request.GetMkdir), opGrows, Files | Stored, mirrorOnly,
	},
	{&wire.CdcRequest_Rmdir{}, Transaction, always, removedDir, noOpSpace, noLimit, mirrorOnly},
	{&wire.CdcRequest_RenameFile{}, Transaction, always, movedFile, noOpSpace, noLimit, mirrorOnly},
	// These two may remove another directory.
	{&wire.CdcRequest_RenameDirectory{}, Transaction, always, anyName, noOpSpace, noLimit, mirrorOnly},
	{&wire.CdcRequest_ResurrectDirectory{}, Transaction, always, anyName, noOpSpace, Files, mirrorOnly},
	// The collector goes on in a replica.
	{&wire.CdcRequest_HardUnlink{}, Transaction, always, noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_ForgetRemoved{}, Transaction, byLeader(wire.ShardRmdirVersion),
		noNames, noOpSpace, noLimit, anyone,
	},
	{
		&wire.CdcRequest_DeleteVersion{}, Transaction, byLeader(wire.ObjectLockVersion),
		noNames, noOpSpace, noLimit, mirrorOnly,
	},
	{
		&wire.CdcRequest_SetObjectLock{}, Transaction, byLeader(wire.ObjectLockVersion),
		noNames, noOpSpace, noLimit, mirrorOnly,
	},
	// Only the directory's shard knows what LinkFile adds to a volume, and checks the limits.
	{
		&wire.CdcRequest_LinkFile{}, Transaction, byLeader(wire.SharingVersion),
		newName(request.GetLinkFile), noOpSpace, noLimit, mirrorOnly,
	},
	// The anchor is not known yet.
	{
		&wire.CdcRequest_AnchorFile{}, Transaction, byLeader(wire.LinksVersion),
		anyName, noOpSpace, Stored, mirrorOnly,
	},
	{
		&wire.CdcRequest_AddLink{}, Transaction, byLeader(wire.LinksVersion),
		newLink, opGrows, Bytes | Files | Stored, mirrorOnly,
	},
	{&wire.CdcRequest_PutNode{}, Fact, always, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutDisk{}, Fact, always, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutReplicas{}, Fact, always, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_RemoveNode{}, Fact, always, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutCluster{}, Fact, always, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutKey{}, Fact, byEntry(wire.KeyRolesVersion), noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_PutBackup{}, Fact, byLeader(wire.BackupTimesVersion),
		noNames, noOpSpace, noLimit, anyone,
	},
	// A snapshot changes no name, but must follow the changes in any directory.
	{
		&wire.CdcRequest_MakeSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion),
		anyName, opGrows, noLimit, anyone,
	},
	{
		&wire.CdcRequest_RemoveSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion),
		noNames, noOpSpace, noLimit, anyone,
	},
	{
		&wire.CdcRequest_HoldSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion),
		noNames, noOpSpace, noLimit, anyone,
	},
	{
		&wire.CdcRequest_ScheduleSnapshots{}, Catalog, byLeader(wire.SnapshotsVersion),
		noNames, addsSchedule, noLimit, anyone,
	},
	{
		&wire.CdcRequest_PutMirror{}, Mirror, byLeader(wire.MirrorsVersion),
		noNames, noOpSpace, noLimit, anyone,
	},
}
