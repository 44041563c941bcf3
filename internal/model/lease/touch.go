package lease

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Touch is what a change modifies: a name in a directory or, if Name is "", an inode's attributes. A change of a name
// also changes the directory's times.
type Touch struct {
	Inode uint64
	Name  string
}

// Touched lists the leasable state that the verbs of a request modify.
func Touched(verbs []*wire.Verb) []Touch {
	var all []Touch
	inode := func(id uint64) {
		if id != 0 { // 0 is the file that the request constructs, which nobody has cached
			all = append(all, Touch{Inode: id})
		}
	}
	names := func(dir uint64, names ...string) {
		for _, n := range names {
			all = append(all, Touch{dir, n})
		}
	}
	for _, v := range verbs {
		switch x := v.GetVerb().(type) {
		case *wire.Verb_LinkFile:
			names(x.LinkFile.GetDir(), x.LinkFile.GetName())
		case *wire.Verb_JoinFile:
			names(x.JoinFile.GetDir(), x.JoinFile.GetName())
			inode(x.JoinFile.GetTarget())
		case *wire.Verb_Reserve: // others may not reserve the name meanwhile
			names(x.Reserve.GetDir(), x.Reserve.GetName())
		case *wire.Verb_Symlink:
			names(x.Symlink.GetDir(), x.Symlink.GetName())
		case *wire.Verb_Unlink:
			names(x.Unlink.GetDir(), x.Unlink.GetName())
		case *wire.Verb_Rename:
			names(x.Rename.GetDir(), x.Rename.GetFrom(), x.Rename.GetTo())
		case *wire.Verb_Undelete:
			names(x.Undelete.GetDir(), x.Undelete.GetTo())
		case *wire.Verb_AddDeleteMarker:
			names(x.AddDeleteMarker.GetDir(), x.AddDeleteMarker.GetName())
		case *wire.Verb_DeleteVersion:
			names(x.DeleteVersion.GetDir(), x.DeleteVersion.GetName())
		case *wire.Verb_SetObjectLock:
			names(x.SetObjectLock.GetDir(), x.SetObjectLock.GetName())
		case *wire.Verb_AnchorFile:
			names(x.AnchorFile.GetDir(), x.AnchorFile.GetName())
			inode(x.AnchorFile.GetTarget())
		case *wire.Verb_Retarget:
			names(x.Retarget.GetFile().GetDir(), x.Retarget.GetFile().GetName())
		case *wire.Verb_AddLink: // the link count is an attribute of the anchor's entry
			names(x.AddLink.GetDir(), x.AddLink.GetName())
			names(x.AddLink.GetAnchor(), eggs.AnchorName)
		case *wire.Verb_SettleStub:
			names(x.SettleStub.GetAnchor(), eggs.AnchorName)
		case *wire.Verb_DropLink:
			names(x.DropLink.GetAnchor(), eggs.AnchorName)
		case *wire.Verb_SetPolicy:
			inode(x.SetPolicy.GetDir())
		case *wire.Verb_GuardVolume:
			inode(x.GuardVolume.GetVolume())
		case *wire.Verb_SetAttr:
			inode(x.SetAttr.GetId())
		case *wire.Verb_SetXattr:
			inode(x.SetXattr.GetId())
		case *wire.Verb_CreateEdge:
			names(x.CreateEdge.GetDir(), x.CreateEdge.GetName())
			if from := x.CreateEdge.GetFrom(); from != "" {
				names(x.CreateEdge.GetDir(), from)
			}
		case *wire.Verb_LockEdge: // pending changes of the name are flushed before it is locked
			names(x.LockEdge.GetDir(), x.LockEdge.GetName())
		case *wire.Verb_UnlockEdge:
			if x.UnlockEdge.GetMoved() {
				names(x.UnlockEdge.GetDir(), x.UnlockEdge.GetName())
			}
		case *wire.Verb_RemoveOwner:
			inode(x.RemoveOwner.GetDir())
		case *wire.Verb_RestoreOwner:
			inode(x.RestoreOwner.GetDir())
		case *wire.Verb_SetOwner:
			inode(x.SetOwner.GetDir())
		case *wire.Verb_RemoveDirectory:
			inode(x.RemoveDirectory.GetDir())
		}
	}
	return all
}

// TouchedByCDC is Touched for an operation of the coordinator. known is false if the operation changes a directory
// that the request does not name.
func TouchedByCDC(r *wire.CdcRequest) (all []Touch, known bool) {
	names := func(dir uint64, name string) { all = append(all, Touch{dir, name}) }
	switch x := r.GetOp().(type) {
	case *wire.CdcRequest_Mkdir:
		names(x.Mkdir.GetDir(), x.Mkdir.GetName())
	case *wire.CdcRequest_Rmdir:
		names(x.Rmdir.GetDir(), x.Rmdir.GetName())
		if x.Rmdir.GetTarget() == 0 {
			return all, false
		}
		all = append(all, Touch{Inode: x.Rmdir.GetTarget()})
	case *wire.CdcRequest_RenameFile:
		names(x.RenameFile.GetFromDir(), x.RenameFile.GetFrom())
		names(x.RenameFile.GetToDir(), x.RenameFile.GetTo())
	case *wire.CdcRequest_LinkFile:
		names(x.LinkFile.GetDir(), x.LinkFile.GetName())
	case *wire.CdcRequest_AddLink:
		names(x.AddLink.GetDir(), x.AddLink.GetName())
		names(x.AddLink.GetAnchor(), eggs.AnchorName)
	case *wire.CdcRequest_AnchorFile:
		return nil, false // the anchor is not known yet
	case *wire.CdcRequest_RenameDirectory, *wire.CdcRequest_ResurrectDirectory:
		return nil, false // it may remove another directory
	case *wire.CdcRequest_MakeSnapshot:
		return nil, false // it changes nothing, but must follow the changes in any directory
	}
	return all, true
}

// Inodes lists the inodes of touches, each once.
func Inodes(all []Touch) []uint64 {
	var ids []uint64
	for _, t := range all {
		if !slices.Contains(ids, t.Inode) && eggs.InodeID(t.Inode).Valid() {
			ids = append(ids, t.Inode)
		}
	}
	return ids
}
