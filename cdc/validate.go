package cdc

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// validate checks a request without reading the state. The leader does so before it proposes anything, and apply
// does it again. It returns nil for a valid request.
func validate(r *wire.CdcRequest) *wire.Error {
	if r.SizeVT() > maxRequest {
		return refusal("cdc.Do", eggs.TooLarge, 0, "", "no operation needs so many bytes")
	}
	switch verbs.OperationOf(r).Kind {
	case verbs.Catalog:
		return validateSnapshot(r)
	case verbs.Fact:
		return validateFact(r)
	}
	switch op := r.GetOp().(type) {
	case *wire.CdcRequest_OpenSession:
		return nil
	case *wire.CdcRequest_Mkdir:
		return validateMkdir(op.Mkdir)
	case *wire.CdcRequest_Rmdir:
		return validateRmdir(op.Rmdir)
	case *wire.CdcRequest_RenameFile:
		return validateRename(op.RenameFile)
	case *wire.CdcRequest_RenameDirectory:
		return validateRenameDirectory(op.RenameDirectory)
	case *wire.CdcRequest_ResurrectDirectory:
		return validateResurrect(op.ResurrectDirectory)
	case *wire.CdcRequest_ForgetRemoved:
		return validateTarget("cdc.ForgetRemoved", op.ForgetRemoved.GetDir())
	case *wire.CdcRequest_LinkFile:
		return validateLink(op.LinkFile)
	case *wire.CdcRequest_AnchorFile:
		return validateAnchorFile(op.AnchorFile)
	case *wire.CdcRequest_AddLink:
		return validateAddLink(op.AddLink)
	case *wire.CdcRequest_PutMirror:
		return validateMirror(op.PutMirror)
	case *wire.CdcRequest_HardUnlink:
		return validateUnlink(op.HardUnlink)
	case *wire.CdcRequest_DeleteVersion:
		v := op.DeleteVersion
		return validateVersion("cdc.DeleteVersion", v.GetDir(), v.GetName(), v.GetEdge())
	case *wire.CdcRequest_SetObjectLock:
		v := op.SetObjectLock
		return validateVersion("cdc.SetObjectLock", v.GetDir(), v.GetName(), v.GetEdge())
	}
	return refusal("cdc.Do", eggs.Invalid, 0, "", "no operation, or one of a later version")
}

// validateName checks a directory and a name in it.
func validateName(op string, dir uint64, name string) *wire.Error {
	if id := eggs.InodeID(dir); !id.Valid() || !id.IsDir() {
		return refusal(op, eggs.NotDir, dir, name, "")
	}
	if err := eggs.CheckName(name); err != nil {
		kind := eggs.KindOf(err)
		if len(name) > 32 { // the error has only the beginning of a long name
			name = name[:32]
		}
		return refusal(op, kind, dir, name, "")
	}
	return nil
}

func validateRmdir(op *wire.Rmdir) *wire.Error {
	if e := validateName("cdc.Rmdir", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if op.Target != 0 && !eggs.InodeID(op.Target).IsDir() {
		return refusal("cdc.Rmdir", eggs.NotDir, op.Dir, op.Name, "")
	}
	if op.Target == uint64(eggs.Root) {
		return refusal("cdc.Rmdir", eggs.Invalid, op.Dir, op.Name, "the root has no name")
	}
	return nil
}

func validateRename(op *wire.RenameFile) *wire.Error {
	if e := validateName("cdc.RenameFile", op.GetFromDir(), op.GetFrom()); e != nil {
		return e
	}
	if e := validateName("cdc.RenameFile", op.GetToDir(), op.GetTo()); e != nil {
		return e
	}
	if eggs.InodeID(op.Target).IsDir() {
		return refusal("cdc.RenameFile", eggs.CrossDir, op.FromDir, op.From,
			"a directory is moved by RenameDirectory")
	}
	if op.FromDir == op.ToDir {
		return refusal("cdc.RenameFile", eggs.Invalid, op.FromDir, op.From,
			"a rename within one directory is its shard's")
	}
	return nil
}

func validateRenameDirectory(op *wire.RenameDirectory) *wire.Error {
	const verb = "cdc.RenameDirectory"
	if e := validateName(verb, op.GetFromDir(), op.GetFrom()); e != nil {
		return e
	}
	if e := validateName(verb, op.GetToDir(), op.GetTo()); e != nil {
		return e
	}
	if op.FromDir == op.ToDir && op.From == op.To {
		return refusal(verb, eggs.Invalid, op.FromDir, op.From, "it has that name")
	}
	return validateTarget(verb, op.Target)
}

func validateResurrect(op *wire.ResurrectDirectory) *wire.Error {
	const verb = "cdc.ResurrectDirectory"
	if e := validateName(verb, op.GetDir(), op.GetName()); e != nil {
		return e
	}
	return validateTarget(verb, op.Target)
}

// validateTarget checks that target is a directory that can have a parent.
func validateTarget(verb string, target uint64) *wire.Error {
	switch id := eggs.InodeID(target); {
	case !id.Valid() || !id.IsDir():
		return refusal(verb, eggs.NotDir, target, "", "")
	case id == eggs.Root:
		return refusal(verb, eggs.Invalid, target, "", "the root has no name")
	}
	return nil
}

func validateUnlink(op *wire.HardUnlink) *wire.Error {
	if e := validateName("cdc.HardUnlink", op.GetDir(), op.GetName()); e != nil {
		return e
	}
	if t := eggs.InodeID(op.Target); !t.Valid() || t.IsDir() || op.Time == 0 {
		return refusal("cdc.HardUnlink", eggs.Invalid, op.Dir, op.Name,
			"no edge to a directory is owned; target and time are needed")
	}
	return nil
}

func validateFact(r *wire.CdcRequest) *wire.Error {
	bad := func(text string) *wire.Error {
		return refusal("cdc.Facts", eggs.Invalid, 0, "", text)
	}
	switch op := r.Op.(type) {
	case *wire.CdcRequest_PutNode:
		n := op.PutNode.GetNode()
		if n.GetId() == 0 || op.PutNode.Mask > 7 || len(n.GetAddress()) > maxFactText ||
			len(n.GetDomain()) > maxFactText || len(n.GetHost()) > maxFactText {
			return bad("a node needs an id, a mask of bits 1, 2 and 4, and short texts")
		}
	case *wire.CdcRequest_RemoveNode:
		if op.RemoveNode.GetId() == 0 {
			return bad("no node named")
		}
	case *wire.CdcRequest_PutDisk:
		d := op.PutDisk.GetDisk()
		if d.GetId() == 0 || op.PutDisk.Mask > 127 || max(len(d.Why), len(d.Path), len(d.Drive)) > maxFactText {
			return bad("a disk needs an id, a mask of bits 1 to 64, and short texts")
		}
	case *wire.CdcRequest_PutReplicas:
		return validateReplicas(op.PutReplicas, bad)
	case *wire.CdcRequest_PutKey:
		k := op.PutKey.GetKey()
		if k.GetId() == 0 || !op.PutKey.Revoke && (k.Name == "" || k.Role == "") || len(k.Name) > maxFactText ||
			len(k.Role) > maxFactText {
			return bad("a key needs an id, a name and a role")
		}
	case *wire.CdcRequest_PutBackup:
		if !op.PutBackup.GetFinished() && len(op.PutBackup.GetTimes()) != eggs.Shards {
			return bad("a backup needs a time for each shard")
		}
	case *wire.CdcRequest_PutCluster:
		if op.PutCluster == nil || op.PutCluster.Replicas > maxVoters {
			return bad("a cluster has 1 to 9 replicas of each group")
		}
	}
	return nil
}

// validateReplicas checks that each node is in one list only, except for voters that are leaving; that a member stays;
// and that the leader named is one that stays.
func validateReplicas(op *wire.PutReplicas, bad func(string) *wire.Error) *wire.Error {
	switch {
	case op.GetGroup() >= eggs.Groups:
		return bad("no such group")
	case len(op.GetVoters()) == 0:
		return bad("a group needs a voter")
	case len(op.Voters) > maxVoters || len(op.Learners) > maxVoters || len(op.Leaving) > 2*maxVoters:
		return bad("too many replicas of one group")
	}
	role := map[uint64]string{0: "none"}
	for _, list := range [][]uint64{op.Voters, op.Learners} {
		for _, id := range list {
			if role[id] != "" {
				return bad("a node is named twice, or has no id")
			}
			role[id] = "holds"
		}
	}
	for _, id := range op.Leaving {
		if r := role[id]; r == "none" || r == "leaving" || slices.Contains(op.Learners, id) {
			return bad("a leaving node is named twice, or is on its way in, or has no id")
		}
		role[id] = "leaving"
	}
	stays := func(id uint64) bool { return role[id] == "holds" }
	if !slices.ContainsFunc(slices.Concat(op.Voters, op.Learners), stays) {
		return bad("every voter leaves")
	}
	if op.Leader != 0 && !stays(op.Leader) {
		return bad("the leader named holds no replica that stays")
	}
	return nil
}
