package verbs

import "eggsfs/wire"

// HasActor reports whether a verb is sent and logged with its actor: it may end a name, or sets a policy.
func HasActor(v *wire.Verb) bool {
	switch m := v.GetVerb().(type) {
	case *wire.Verb_Unlink, *wire.Verb_Rename, *wire.Verb_JoinFile, *wire.Verb_Undelete, *wire.Verb_SetPolicy,
		*wire.Verb_CreateEdge, *wire.Verb_UnlockEdge:
		return true
	case *wire.Verb_LinkFile:
		return mayReplace(m.LinkFile)
	}
	return false
}

// OperationHasActor reports whether an operation is sent and logged with its actor, because it may end a name.
func OperationHasActor(r *wire.CdcRequest) bool {
	switch m := r.GetOp().(type) {
	case *wire.CdcRequest_Rmdir, *wire.CdcRequest_RenameFile, *wire.CdcRequest_RenameDirectory:
		return true
	case *wire.CdcRequest_LinkFile:
		return mayReplace(m.LinkFile)
	}
	return false
}

func mayReplace(link *wire.LinkFile) bool { return !link.GetIfAbsent() && !link.GetArchive() }
