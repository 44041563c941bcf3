package verbs

import "eggsfs/wire"

// shardRows has the columns of Verb: type, InSession, InStep, touches, space, stores and replica.
var shardRows = []Verb{
	// Sessions, and files under construction.
	{&wire.Verb_OpenSession{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_LeaseIds{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_Construct{}, always, never, nothing, grows, counts, allowed},
	{&wire.Verb_AddInline{}, always, never, nothing, grows, counts, allowed},
	{&wire.Verb_InitiateSpan{}, always, never, nothing, grows, counts, allowed},
	{&wire.Verb_CertifySpan{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_Scrap{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_AdoptSpan{}, byEntry(wire.LeaseVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_LeaseBlocks{}, byEntry(wire.SmallFilesVersion), never, nothing, grows, counts, allowed},
	{&wire.Verb_AddLeasedSpan{}, byEntry(wire.SmallFilesVersion), never, nothing, grows, counts, allowed},
	{&wire.Verb_EndBlockLease{}, byEntry(wire.SmallFilesVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ShareSpans{}, since(wire.SharingVersion), never, nothing, noSpace, counts, allowed},
	{&wire.Verb_CompleteFile{}, since(wire.SharingVersion), never, nothing, noSpace, exempt, allowed},

	// Names and attributes. Reserve touches its name, so that others may not reserve it meanwhile.
	{
		&wire.Verb_LinkFile{}, always, since(wire.SharingVersion),
		name(verb.GetLinkFile), noSpace, exempt, refused,
	},
	{&wire.Verb_JoinFile{}, byEntry(wire.NameOrderVersion), never, joinedFile, noSpace, exempt, refused},
	{&wire.Verb_OrderNames{}, byEntry(wire.NameOrderVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_Reserve{}, always, never, name(verb.GetReserve), noSpace, exempt, refused},
	{&wire.Verb_Release{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_Symlink{}, always, never, name(verb.GetSymlink), grows, counts, refused},
	{&wire.Verb_Unlink{}, always, never, unlinkedName, noSpace, exempt, refused},
	{&wire.Verb_Rename{}, always, never, bothNames, noSpace, exempt, refused},
	{&wire.Verb_Undelete{}, always, never, restoredName, noSpace, exempt, refused},
	{
		&wire.Verb_AddDeleteMarker{}, since(wire.ObjectLockVersion), never,
		name(verb.GetAddDeleteMarker), noSpace, exempt, refused,
	},
	{&wire.Verb_SetAttr{}, always, never, inode(verb.GetSetAttr), noSpace, exempt, refused},
	{&wire.Verb_SetXattr{}, always, never, inode(verb.GetSetXattr), grows, unlessRemoval, refused},
	{&wire.Verb_SetPolicy{}, always, never, dir(verb.GetSetPolicy), noSpace, exempt, ownPolicies},
	{&wire.Verb_NoteReads{}, since(wire.ReadTimesVersion), never, readFiles, noSpace, exempt, allowed},

	// Registrations.
	{&wire.Verb_Register{}, since(wire.RegistrationVersion), never, nothing, noSpace, exempt, locksOnly},
	{&wire.Verb_Unregister{}, since(wire.RegistrationVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_SetLocks{}, since(wire.RegistrationVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_Evict{}, since(wire.RegistrationVersion), never, nothing, noSpace, exempt, allowed},

	// Hard links.
	{&wire.Verb_AnchorFile{}, since(wire.LinksVersion), never, anchoredFile, grows, counts, refused},
	{&wire.Verb_AddLink{}, since(wire.LinksVersion), never, addedLink, grows, counts, refused},
	{
		&wire.Verb_DropLink{}, since(wire.LinksVersion), never,
		linkCount(verb.GetDropLink), noSpace, exempt, collectorOnly,
	},
	{&wire.Verb_ForgetLink{}, since(wire.LinksVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ResizeLink{}, since(wire.LinksVersion), never, nothing, noSpace, exempt, refusedResize},
	{
		&wire.Verb_PlaceLink{}, since(wire.LinkPlacesVersion), never,
		placedLink, noSpace, exempt, collectorOnly,
	},
	{&wire.Verb_CountLink{}, since(wire.LinkPlacesVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RecheckLink{}, since(wire.LinkPlacesVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ScanLinks{}, since(wire.LinkPlacesVersion), never, nothing, noSpace, exempt, allowed},

	// The collector, repair, usage reports and mirrors.
	{&wire.Verb_RemoveSnapshotEdge{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_CondemnSpan{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RemoveSpan{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_SettleErases{}, since(wire.AbsentDiskVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_MarkArchived{}, since(wire.OpenFilesVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RemoveFile{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RemoveDirectory{}, always, never, dir(verb.GetRemoveDirectory), noSpace, exempt, allowed},
	{&wire.Verb_ReleaseDirectory{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_LeaveDirectory{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_MarkErased{}, since(wire.BudgetVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_SwapSpan{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_WidenSpan{}, byEntry(wire.NarrowSpanVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RewriteSpan{}, byState(wire.SafetyVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_MarkDamaged{}, byState(wire.SafetyVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_AssessSpans{}, byState(wire.SafetyVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RecordSearch{}, byEntry(wire.LabelVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RelocateSpan{}, byEntry(wire.LabelVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ReportUsage{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_UsageReported{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RecountUsage{}, always, never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_MoveCharge{}, since(wire.ChargeVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ReportRetained{}, since(wire.RetainedVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_RetainedReported{}, since(wire.RetainedVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_CountVersion{}, since(wire.RetainedVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_ReportStored{}, since(wire.VolumesVersion), never, nothing, noSpace, exempt, allowed},
	{&wire.Verb_GuardVolume{}, since(wire.MirrorsVersion), never, volumeRoot, noSpace, exempt, allowed},

	// Steps of transactions. LockEdge touches its name, so that pending changes are flushed before it is locked.
	{&wire.Verb_CreateDirectory{}, never, always, nothing, noSpace, exempt, allowed},
	{&wire.Verb_UncreateDirectory{}, never, always, nothing, noSpace, exempt, allowed},
	{&wire.Verb_CreateEdge{}, never, always, createdEdge, noSpace, exempt, refused},
	{&wire.Verb_LockEdge{}, never, always, name(verb.GetLockEdge), noSpace, exempt, refused},
	{&wire.Verb_UnlockEdge{}, never, always, movedEdge, noSpace, exempt, refused},
	{&wire.Verb_RemoveOwner{}, never, always, dir(verb.GetRemoveOwner), noSpace, exempt, refused},
	{&wire.Verb_RestoreOwner{}, never, always, dir(verb.GetRestoreOwner), noSpace, exempt, refused},
	{&wire.Verb_SetOwner{}, never, always, dir(verb.GetSetOwner), noSpace, exempt, refused},
	{&wire.Verb_LockDirectory{}, never, always, nothing, noSpace, exempt, allowed},
	{&wire.Verb_UnlockDirectory{}, never, always, nothing, noSpace, exempt, allowed},
	{&wire.Verb_TakeRemoved{}, never, since(wire.ShardRmdirVersion), nothing, noSpace, exempt, allowed},
	{&wire.Verb_RemoveEdge{}, never, always, nothing, noSpace, exempt, allowed},
	{&wire.Verb_MakeTransient{}, never, always, nothing, noSpace, exempt, allowed},
	{
		&wire.Verb_DeleteVersion{}, never, since(wire.ObjectLockVersion),
		name(verb.GetDeleteVersion), noSpace, exempt, refused,
	},
	{
		&wire.Verb_SetObjectLock{}, never, since(wire.ObjectLockVersion),
		name(verb.GetSetObjectLock), noSpace, exempt, refused,
	},
	{
		&wire.Verb_BeginLink{}, never, since(wire.SharingVersion),
		nothing, noSpace, exempt, allowed,
	},
	{&wire.Verb_EndLink{}, never, since(wire.SharingVersion), lateHeir, noSpace, exempt, allowed},
	{
		&wire.Verb_MakeStub{}, never, since(wire.LinksVersion),
		stubSource, noSpace, exempt, allowed,
	},
	{&wire.Verb_Retarget{}, never, since(wire.LinksVersion), retargetedName, noSpace, exempt, refused},
	{
		&wire.Verb_SettleStub{}, never, since(wire.LinksVersion),
		linkCount(verb.GetSettleStub), noSpace, exempt, refused,
	},
}
