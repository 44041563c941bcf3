package verbs

import "eggsfs/wire"

// operationRows has the columns of Operation: type, Kind, Protocol, fields, touches, grows, limits and replica.
var operationRows = []Operation{
	{&wire.CdcRequest_OpenSession{}, Session, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_Mkdir{}, Transaction, always, mkdirFields,
		newName(request.GetMkdir), opGrows, Files | Stored, mirrorOnly,
	},
	{&wire.CdcRequest_Rmdir{}, Transaction, always, rmdirFields, removedDir, noOpSpace, noLimit, mirrorOnly},
	{&wire.CdcRequest_RenameFile{}, Transaction, always, moveFields, movedFile, noOpSpace, noLimit, mirrorOnly},
	// These two may remove another directory.
	{&wire.CdcRequest_RenameDirectory{}, Transaction, always, noOpFields, anyName, noOpSpace, noLimit, mirrorOnly},
	{&wire.CdcRequest_ResurrectDirectory{}, Transaction, always, noOpFields, anyName, noOpSpace, Files, mirrorOnly},
	// The collector goes on in a replica.
	{&wire.CdcRequest_HardUnlink{}, Transaction, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_DeleteVersion{}, Transaction, byLeader(wire.ObjectLockVersion), noOpFields,
		noNames, noOpSpace, noLimit, mirrorOnly,
	},
	{
		&wire.CdcRequest_SetObjectLock{}, Transaction, byLeader(wire.ObjectLockVersion), noOpFields,
		noNames, noOpSpace, noLimit, mirrorOnly,
	},
	// Only the directory's shard knows what LinkFile adds to a volume, and checks the limits.
	{
		&wire.CdcRequest_LinkFile{}, Transaction, byLeader(wire.SharingVersion), linkOpFields,
		newName(request.GetLinkFile), noOpSpace, noLimit, mirrorOnly,
	},
	// The anchor is not known yet.
	{
		&wire.CdcRequest_AnchorFile{}, Transaction, byLeader(wire.LinksVersion), noOpFields,
		anyName, noOpSpace, Stored, mirrorOnly,
	},
	{
		&wire.CdcRequest_AddLink{}, Transaction, byLeader(wire.LinksVersion), addLinkOpFields,
		newLink, opGrows, Bytes | Files | Stored, mirrorOnly,
	},
	{&wire.CdcRequest_PutNode{}, Fact, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutDisk{}, Fact, always, diskFields, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutReplicas{}, Fact, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_RemoveNode{}, Fact, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutCluster{}, Fact, always, noOpFields, noNames, noOpSpace, noLimit, anyone},
	{&wire.CdcRequest_PutKey{}, Fact, byEntry(wire.KeyRolesVersion), keyFields, noNames, noOpSpace, noLimit, anyone},
	{
		&wire.CdcRequest_PutBackup{}, Fact, byLeader(wire.BackupTimesVersion), noOpFields,
		noNames, noOpSpace, noLimit, anyone,
	},
	// A snapshot changes no name, but must follow the changes in any directory.
	{
		&wire.CdcRequest_MakeSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion), noOpFields,
		anyName, opGrows, noLimit, anyone,
	},
	{
		&wire.CdcRequest_RemoveSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion), noOpFields,
		noNames, noOpSpace, noLimit, anyone,
	},
	{
		&wire.CdcRequest_HoldSnapshot{}, Catalog, byLeader(wire.SnapshotsVersion), noOpFields,
		noNames, noOpSpace, noLimit, anyone,
	},
	{
		&wire.CdcRequest_ScheduleSnapshots{}, Catalog, byLeader(wire.SnapshotsVersion), scheduleFields,
		noNames, addsSchedule, noLimit, anyone,
	},
	{
		&wire.CdcRequest_PutMirror{}, Mirror, byLeader(wire.MirrorsVersion), noOpFields,
		noNames, noOpSpace, noLimit, anyone,
	},
}
