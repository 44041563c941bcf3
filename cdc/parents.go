package cdc

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// reserveParent writes, when a transaction begins, the future parent of its directory into the parent map, or refuses
// the request. Busy means that this depends on an unfinished transaction, and that the same request may be tried again.
// See "Loops" in doc.go.
func (a *applier) reserveParent(r *wire.CdcRequest, rec *wire.CdcTransaction) *wire.Error {
	switch op := r.Op.(type) {
	case *wire.CdcRequest_Mkdir:
		if choosesShard(op.Mkdir) && a.version >= wire.HomesVersion {
			rec.Id = uint64(a.chosenDirectory(op.Mkdir))
		} else {
			a.claim(a.preallocated, rec)
		}
		a.setParent(rec.Id, op.Mkdir.Dir, volumeOfNew(rec.Id, op.Mkdir))
	case *wire.CdcRequest_RenameDirectory:
		return a.reserveMoved(op.RenameDirectory, a.hides(r, op.RenameDirectory.Target))
	case *wire.CdcRequest_ResurrectDirectory:
		return a.reserveResurrected(op.ResurrectDirectory, rec)
	case *wire.CdcRequest_ForgetRemoved:
		return a.checkForget(op.ForgetRemoved)
	}
	return nil
}

// reserveMoved writes the parent that a directory will have beside the one that it has.
func (a *applier) reserveMoved(op *wire.RenameDirectory, hidden bool) *wire.Error {
	const verb = "cdc.RenameDirectory"
	parent, there := parentOf(a.tx, op.Target)
	_, moving := a.tx.Get(keyMoving(op.Target))
	switch {
	case !there || hidden: // something else may have its name by now
		return refusal(verb, eggs.Conflict, op.Target, "", "the directory is gone")
	case moving:
		return refusal(verb, eggs.Busy, op.Target, "", "the directory is being moved")
	case parent != op.FromDir:
		return refusal(verb, eggs.Conflict, op.FromDir, op.From, "the directory lies elsewhere now")
	case op.FromDir == op.ToDir:
		return nil
	}
	if e := a.loop(verb, op.ToDir, op.Target); e != nil {
		return e
	}
	a.tx.Set(keyMoving(op.Target), encodeNumber(op.ToDir))
	return nil
}

// reserveResurrected adds a removed directory to the map, as mkdir does with a new one. If the map still has the
// directory, that moves, and its shard refuses unless it has removed it.
func (a *applier) reserveResurrected(op *wire.ResurrectDirectory, rec *wire.CdcTransaction) *wire.Error {
	const verb = "cdc.ResurrectDirectory"
	if eggs.InodeID(op.Target).Number() >= a.state.NextDirectory || a.m.isUnclaimed(op.Target) {
		return refusal(verb, eggs.NotExist, op.Target, "", "")
	}
	parent, there := parentOf(a.tx, op.Target)
	_, moving := a.tx.Get(keyMoving(op.Target))
	mayLeaveMap := there && a.m.mayRemove(op.Target, parent) || a.m.mayForget(op.Target)
	switch {
	case moving || mayLeaveMap:
		return refusal(verb, eggs.Busy, op.Target, "", "another transaction works on the directory")
	case there && a.hides(rec.Request, op.Target):
		return refusal(verb, eggs.NotExist, op.Target, "", "")
	case there && a.version < wire.ShardRmdirVersion:
		return refusal(verb, eggs.Conflict, op.Target, "", "the directory is not removed")
	}
	if e := a.loop(verb, op.Dir, op.Target); e != nil {
		return e
	}
	if rec.Moves = there; there {
		a.tx.Set(keyMoving(op.Target), encodeNumber(op.Dir))
	} else {
		a.setParent(op.Target, op.Dir, rec.Volume)
	}
	return nil
}

// finishParent updates the parent map when a transaction is done. A directory that was removed meanwhile, by a
// transaction whose done came first, is not added again.
func (a *applier) finishParent(t *transaction, reply *wire.CdcReply) {
	ok := reply.Error == nil
	switch op := t.rec.Request.Op.(type) {
	case *wire.CdcRequest_Mkdir:
		if !ok {
			a.dropParent(t.rec.Id)
		}
	case *wire.CdcRequest_ResurrectDirectory:
		if v := op.ResurrectDirectory; t.rec.Moves {
			a.finishMove(v.Target, v.Dir, ok)
		} else if !ok {
			a.dropParent(v.Target)
		}
	case *wire.CdcRequest_ForgetRemoved:
		for _, dir := range reply.Forgotten.GetDirs() {
			a.dropParent(dir)
		}
	case *wire.CdcRequest_Rmdir:
		if ok {
			a.dropParent(reply.Id)
		}
	case *wire.CdcRequest_RenameDirectory:
		if v := op.RenameDirectory; v.FromDir != v.ToDir {
			a.finishMove(v.Target, v.ToDir, ok)
		}
		if ok && reply.Replaced != 0 {
			a.dropParent(reply.Replaced)
		}
	}
}

func (a *applier) finishMove(dir, to uint64, ok bool) {
	a.tx.Delete(keyMoving(dir))
	if _, there := parentOf(a.tx, dir); ok && there {
		a.tx.Set(keyParent(dir), encodeNumber(to))
	}
}

// loop refuses to put the directory target under dir if dir is below target, or may be soon. If that depends on an
// unfinished move the refusal is Busy: the request is evaluated again when the move is done.
func (a *applier) loop(verb string, dir, target uint64) *wire.Error {
	type step struct {
		dir  uint64
		sure bool // no unfinished move can change the path from there to here
	}
	seen := map[uint64]bool{}
	maybe := false
	for todo := []step{{dir, true}}; len(todo) > 0; {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		switch {
		case at.dir == target && at.sure:
			return refusal(verb, eggs.Loop, target, "", "")
		case at.dir == target:
			maybe = true
			continue
		case seen[at.dir]:
			continue
		case len(seen) == maxAbove:
			return refusal(verb, eggs.TooLarge, dir, "", "the directory lies too deep for others to be moved there")
		}
		seen[at.dir] = true
		next, moving := numberAt(a.tx, keyMoving(at.dir))
		if moving {
			todo = append(todo, step{next, false})
		}
		if parent, ok := parentOf(a.tx, at.dir); ok {
			todo = append(todo, step{parent, at.sure && !moving})
		}
	}
	if maybe {
		return refusal(verb, eggs.Busy, target, "", "it depends on another move whether this makes a loop")
	}
	return nil
}

func (a *applier) setParent(dir, parent, volume uint64) {
	if a.knowsVolumes() {
		setVolume(a.tx, a.state, dir, volume)
	}
	a.tx.Set(keyParent(dir), encodeNumber(parent))
	a.state.Directories++
}

func (a *applier) dropParent(dir uint64) {
	if _, ok := parentOf(a.tx, dir); ok {
		a.dropVolume(dir)
		a.tx.Delete(keyParent(dir))
		a.state.Directories--
	}
}

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// numberAt reads a record that is one number.
func numberAt(r statestore.Reader, key []byte) (uint64, bool) {
	v, ok := r.Get(key)
	if !ok || len(v) != 8 {
		return 0, false
	}
	return binary.BigEndian.Uint64(v), true
}

// parentOf answers the parent of a directory, as far as the parent map knows it.
func parentOf(r statestore.Reader, dir uint64) (uint64, bool) { return numberAt(r, keyParent(dir)) }

// known reports whether dir may be a live directory: the root, or one in the parent map. A directory enters the map
// before any client learns its id, and leaves it after it was removed. So one that is not known certainly does not
// exist.
func known(r statestore.Reader, dir uint64) bool {
	if dir == uint64(eggs.Root) {
		return true
	}
	_, ok := parentOf(r, dir)
	return ok
}
