package cdc

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// directoryVerb is what the model makes of the verbs about a directory's own inode. known is false
// for any other verb.
func (m *namespace) directoryVerb(r *wire.ShardRequest, txn uint64) (result *wire.Result, no *wire.Error, known bool) {
	result, known = empty, true
	switch v := r.Verbs[0].Verb.(type) {
	case *wire.Verb_CreateDirectory:
		op := v.CreateDirectory
		m.at(r, op.Id)
		if m.dirs[op.Id] != nil {
			no = refusal("model.Do", eggs.Exist, op.Id, "", "")
			break
		}
		m.dirs[op.Id] = newModelDir(op.Owner)
	case *wire.Verb_UncreateDirectory:
		op := v.UncreateDirectory
		m.at(r, op.Id)
		if d := m.dirs[op.Id]; d == nil || len(d.edges) > 0 || len(d.snapshots) > 0 {
			no = refusal("model.Do", eggs.Conflict, op.Id, "", "")
			break
		}
		delete(m.dirs, op.Id)
	case *wire.Verb_RemoveOwner:
		m.at(r, v.RemoveOwner.Dir)
		result, no = m.removeOwner(v.RemoveOwner)
	case *wire.Verb_SetOwner:
		op := v.SetOwner
		m.at(r, op.Dir)
		if d := m.dirs[op.Dir]; d == nil || d.removed || d.owner != op.From {
			no = refusal("model.Do", eggs.Conflict, op.Dir, "", "")
			break
		}
		m.setOwner(op.Dir, op.Owner)
	case *wire.Verb_LockDirectory:
		if op := v.LockDirectory; op.Unforgotten && m.dirs[op.Dir] != nil { // only transactions remove directories here
			no = refusal("model.Do", eggs.Conflict, op.Dir, "", "")
		} else {
			no = m.lockDirectory(r, op.Dir, txn, txn)
		}
	case *wire.Verb_UnlockDirectory:
		no = m.lockDirectory(r, v.UnlockDirectory.Dir, txn, 0)
	case *wire.Verb_RestoreOwner:
		op := v.RestoreOwner
		if no = m.lockDirectory(r, op.Dir, txn, 0); no == nil {
			m.dirs[op.Dir].removed, m.dirs[op.Dir].last = false, modelLast{}
			m.setOwner(op.Dir, op.Owner)
		}
	default:
		return nil, nil, false
	}
	return result, no, true
}

// setOwner changes an owner, and checks whether that made a loop: there is none at any instant (9).
func (m *namespace) setOwner(dir, owner uint64) {
	m.dirs[dir].owner = owner
	for range len(m.dirs) {
		if owner == dir {
			m.loops = append(m.loops, fmt.Sprintf("9: directory %x lies in itself", dir))
			return
		}
		if m.dirs[owner] == nil {
			return
		}
		owner = m.dirs[owner].owner
	}
}

// lockDirectory sets the lock of a removed directory that no other transaction has.
func (m *namespace) lockDirectory(r *wire.ShardRequest, dir, txn, lock uint64) *wire.Error {
	m.at(r, dir)
	d := m.dirs[dir]
	switch {
	case d == nil:
		return refusal("model.Do", eggs.NotExist, dir, "", "")
	case !d.removed:
		return refusal("model.Do", eggs.Conflict, dir, "", "")
	case d.lock != 0 && d.lock != txn:
		return refusal("model.Do", eggs.Locked, dir, "", "")
	}
	d.lock = lock
	return nil
}

func (m *namespace) removeOwner(op *wire.RemoveOwner) (*wire.Result, *wire.Error) {
	d := m.dirs[op.Dir]
	switch {
	case d == nil || d.removed:
		return deny(eggs.NotExist, op.Dir, "")
	case len(d.edges) > 0:
		return deny(eggs.NotEmpty, op.Dir, "")
	}
	removed := &wire.OwnerRemoved{Owner: d.owner}
	d.last = modelLast{d.owner, op.Time}
	d.removed, d.owner = true, 0
	return &wire.Result{Result: &wire.Result_OwnerRemoved{OwnerRemoved: removed}}, nil
}

// collect is the collector's: it forgets a removed directory of which nothing is left.
func (m *namespace) collect(dir uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.dirs[dir]
	switch {
	case d == nil:
		return eggs.NotExist
	case !d.removed:
		return eggs.Conflict
	case d.lock != 0:
		return eggs.Locked
	case len(d.edges) > 0 || len(d.snapshots) > 0:
		return eggs.NotEmpty
	}
	delete(m.dirs, dir)
	return nil
}
