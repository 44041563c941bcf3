package raftshard

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// do runs one verb, and returns the operation to name in its error. A nil result is Empty.
func (a *apply) do(v *wire.Verb) (res *wire.Result, op string, err error) {
	if v == nil {
		return nil, "Apply", fail(eggs.Invalid, 0, "", "a verb is missing")
	}
	if err := a.admit(v); err != nil {
		return nil, "Apply", err
	}
	row := verbs.Of(v)
	protocol, handlers, lacks := row.InSession, sessionHandlers, "fence"
	if a.req.Fence != nil {
		protocol, handlers, lacks = row.InStep, stepHandlers, "session"
	}
	if !protocol.Known(a.entry.Version, a.version()) {
		return nil, "Apply", fail(eggs.Invalid, 0, "", "the verb needs a "+lacks+", or is unknown")
	}
	op = row.Name()
	res, err = handlers[op](a, v)
	return res, op, err
}

// admit refuses a verb that lacks a session, or that its volume does not allow.
func (a *apply) admit(v *wire.Verb) error {
	switch {
	case a.req.Fence != nil:
		return a.checkGuardOfRemoved(v)
	case isNoteReads(v) && a.version() >= wire.ReadTimesVersion: // it needs no session, and no volume refuses it
		return nil
	case a.req.Session == 0 && v.GetOpenSession() == nil:
		return fail(eggs.BadSession, 0, "", "only OpenSession needs none")
	}
	return cmp.Or(a.checkGuards(v), a.checkStored(v))
}

type handler func(*apply, *wire.Verb) (*wire.Result, error)

// handle returns the handler that calls run with a verb's message. In a decoded entry that message is never nil.
func handle[M any](get func(*wire.Verb) M, run func(*apply, M) (*wire.Result, error)) handler {
	return func(a *apply, v *wire.Verb) (*wire.Result, error) { return run(a, get(v)) }
}

func ofRegistrar[M any](run func(registrar, M) (*wire.Result, error)) func(*apply, M) (*wire.Result, error) {
	return func(a *apply, m M) (*wire.Result, error) { return run(registrar{a}, m) }
}

// sessionHandlers run the verbs of clients and of maintenance.
var sessionHandlers = map[string]handler{
	"OpenSession":        handle((*wire.Verb).GetOpenSession, (*apply).openSession),
	"LeaseIds":           handle((*wire.Verb).GetLeaseIds, (*apply).leaseIDs),
	"Construct":          handle((*wire.Verb).GetConstruct, (*apply).construct),
	"AddInline":          handle((*wire.Verb).GetAddInline, (*apply).addInline),
	"InitiateSpan":       handle((*wire.Verb).GetInitiateSpan, (*apply).initiateSpan),
	"CertifySpan":        handle((*wire.Verb).GetCertifySpan, (*apply).certifySpan),
	"AdoptSpan":          handle((*wire.Verb).GetAdoptSpan, (*apply).adoptSpan),
	"JoinFile":           handle((*wire.Verb).GetJoinFile, (*apply).joinFile),
	"OrderNames":         handle((*wire.Verb).GetOrderNames, (*apply).orderNames),
	"LinkFile":           handle((*wire.Verb).GetLinkFile, (*apply).linkFile),
	"Reserve":            handle((*wire.Verb).GetReserve, (*apply).reserve),
	"Release":            handle((*wire.Verb).GetRelease, (*apply).release),
	"Scrap":              handle((*wire.Verb).GetScrap, (*apply).scrap),
	"SetAttr":            handle((*wire.Verb).GetSetAttr, (*apply).setAttr),
	"NoteReads":          handle((*wire.Verb).GetNoteReads, (*apply).noteReads),
	"Symlink":            handle((*wire.Verb).GetSymlink, (*apply).symlink),
	"Unlink":             handle((*wire.Verb).GetUnlink, (*apply).unlink),
	"Rename":             handle((*wire.Verb).GetRename, (*apply).rename),
	"SetPolicy":          handle((*wire.Verb).GetSetPolicy, (*apply).setPolicy),
	"SetXattr":           handle((*wire.Verb).GetSetXattr, (*apply).setXattr),
	"Undelete":           handle((*wire.Verb).GetUndelete, (*apply).undelete),
	"AddDeleteMarker":    handle((*wire.Verb).GetAddDeleteMarker, (*apply).addDeleteMarker),
	"ShareSpans":         handle((*wire.Verb).GetShareSpans, (*apply).shareSpans),
	"CompleteFile":       handle((*wire.Verb).GetCompleteFile, (*apply).completeFile),
	"LeaseBlocks":        handle((*wire.Verb).GetLeaseBlocks, (*apply).leaseBlocks),
	"AddLeasedSpan":      handle((*wire.Verb).GetAddLeasedSpan, (*apply).addLeasedSpan),
	"EndBlockLease":      handle((*wire.Verb).GetEndBlockLease, (*apply).endBlockLease),
	"Register":           handle((*wire.Verb).GetRegister, ofRegistrar(registrar.register)),
	"Unregister":         handle((*wire.Verb).GetUnregister, ofRegistrar(registrar.unregister)),
	"SetLocks":           handle((*wire.Verb).GetSetLocks, ofRegistrar(registrar.setLocks)),
	"Evict":              handle((*wire.Verb).GetEvict, ofRegistrar(registrar.evict)),
	"AnchorFile":         handle((*wire.Verb).GetAnchorFile, (*apply).anchorFile),
	"AddLink":            handle((*wire.Verb).GetAddLink, (*apply).addLink),
	"DropLink":           handle((*wire.Verb).GetDropLink, (*apply).dropLink),
	"ForgetLink":         handle((*wire.Verb).GetForgetLink, (*apply).forgetLink),
	"ResizeLink":         handle((*wire.Verb).GetResizeLink, (*apply).resizeLink),
	"PlaceLink":          handle((*wire.Verb).GetPlaceLink, (*apply).placeLink),
	"CountLink":          handle((*wire.Verb).GetCountLink, (*apply).countLink),
	"RecheckLink":        handle((*wire.Verb).GetRecheckLink, (*apply).recheckLink),
	"ScanLinks":          handle((*wire.Verb).GetScanLinks, (*apply).scanLinks),
	"RemoveSnapshotEdge": handle((*wire.Verb).GetRemoveSnapshotEdge, (*apply).removeSnapshotEdge),
	"CondemnSpan":        handle((*wire.Verb).GetCondemnSpan, (*apply).condemnSpan),
	"MarkArchived":       handle((*wire.Verb).GetMarkArchived, (*apply).markArchived),
	"SettleErases":       handle((*wire.Verb).GetSettleErases, (*apply).settleErases),
	"RemoveSpan":         handle((*wire.Verb).GetRemoveSpan, (*apply).removeSpan),
	"RemoveFile":         handle((*wire.Verb).GetRemoveFile, (*apply).removeFile),
	"RemoveDirectory":    handle((*wire.Verb).GetRemoveDirectory, (*apply).removeDirectory),
	"ReleaseDirectory":   handle((*wire.Verb).GetReleaseDirectory, (*apply).releaseDirectory),
	"LeaveDirectory":     handle((*wire.Verb).GetLeaveDirectory, (*apply).leaveDirectory),
	"SwapSpan":           handle((*wire.Verb).GetSwapSpan, (*apply).swapSpan),
	"ReportUsage":        handle((*wire.Verb).GetReportUsage, (*apply).reportUsage),
	"UsageReported":      handle((*wire.Verb).GetUsageReported, (*apply).usageReported),
	"RecountUsage":       handle((*wire.Verb).GetRecountUsage, (*apply).recountUsage),
	"ReportRetained":     handle((*wire.Verb).GetReportRetained, (*apply).reportRetained),
	"RetainedReported":   handle((*wire.Verb).GetRetainedReported, (*apply).retainedReported),
	"CountVersion":       handle((*wire.Verb).GetCountVersion, (*apply).countVersion),
	"MoveCharge":         handle((*wire.Verb).GetMoveCharge, (*apply).moveCharge),
	"MarkErased":         handle((*wire.Verb).GetMarkErased, (*apply).markErased),
	"ReportStored":       handle((*wire.Verb).GetReportStored, (*apply).reportStored),
	"GuardVolume":        handle((*wire.Verb).GetGuardVolume, (*apply).guardVolume),
	"WidenSpan":          handle((*wire.Verb).GetWidenSpan, (*apply).widenSpan),
	"RewriteSpan":        handle((*wire.Verb).GetRewriteSpan, (*apply).rewriteSpan),
	"MarkDamaged":        handle((*wire.Verb).GetMarkDamaged, (*apply).markDamaged),
	"AssessSpans":        handle((*wire.Verb).GetAssessSpans, (*apply).assessSpans),
	"RecordSearch":       handle((*wire.Verb).GetRecordSearch, (*apply).recordSearch),
	"RelocateSpan":       handle((*wire.Verb).GetRelocateSpan, (*apply).relocateSpan),
}

// stepHandlers run the verbs of the coordinator.
var stepHandlers = map[string]handler{
	"CreateDirectory":   handle((*wire.Verb).GetCreateDirectory, (*apply).createDirectory),
	"UncreateDirectory": handle((*wire.Verb).GetUncreateDirectory, (*apply).uncreateDirectory),
	"CreateEdge":        handle((*wire.Verb).GetCreateEdge, (*apply).createEdge),
	"LockEdge":          handle((*wire.Verb).GetLockEdge, (*apply).lockEdge),
	"UnlockEdge":        handle((*wire.Verb).GetUnlockEdge, (*apply).unlockEdge),
	"RemoveOwner":       handle((*wire.Verb).GetRemoveOwner, (*apply).removeOwner),
	"RestoreOwner":      handle((*wire.Verb).GetRestoreOwner, (*apply).restoreOwner),
	"SetOwner":          handle((*wire.Verb).GetSetOwner, (*apply).setOwner),
	"LockDirectory":     handle((*wire.Verb).GetLockDirectory, (*apply).lockDirectory),
	"UnlockDirectory":   handle((*wire.Verb).GetUnlockDirectory, (*apply).unlockDirectory),
	"TakeRemoved":       handle((*wire.Verb).GetTakeRemoved, (*apply).takeRemoved),
	"RemoveEdge":        handle((*wire.Verb).GetRemoveEdge, (*apply).removeEdge),
	"MakeTransient":     handle((*wire.Verb).GetMakeTransient, (*apply).makeTransient),
	"DeleteVersion":     handle((*wire.Verb).GetDeleteVersion, (*apply).deleteVersion),
	"SetObjectLock":     handle((*wire.Verb).GetSetObjectLock, (*apply).setObjectLock),
	"BeginLink":         handle((*wire.Verb).GetBeginLink, (*apply).beginLink),
	"LinkFile":          handle((*wire.Verb).GetLinkFile, (*apply).linkForeign),
	"EndLink":           handle((*wire.Verb).GetEndLink, (*apply).endLink),
	"MakeStub":          handle((*wire.Verb).GetMakeStub, (*apply).makeStub),
	"Retarget":          handle((*wire.Verb).GetRetarget, (*apply).retarget),
	"SettleStub":        handle((*wire.Verb).GetSettleStub, (*apply).settleAndPlace),
}
