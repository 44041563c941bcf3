package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// A directory that is in its parent's shard is removed by one verb, without the coordinator. The shard lists it until
// the coordinator has taken it off that list, or has restored it. See "Removed directories" in package cdc.

// rmdir removes the directory to which an edge points. The caller ends the edge.
func (a *apply) rmdir(v *wire.Unlink, e *EdgeRecord) error {
	if id := eggs.InodeID(v.Target); !id.IsDir() || id.Shard() != a.m.shard {
		return fail(eggs.Invalid, id, "", "the target is no directory of this shard")
	}
	if _, err := a.removeOwner(&wire.RemoveOwner{Dir: e.Target, Time: e.Time}); err != nil {
		return err
	}
	a.tx.Set(key1(tableUnforgotten, e.Target), nil)
	a.state.unforgotten++
	return nil
}

func (a *apply) isUnforgotten(dir uint64) bool {
	_, listed := a.tx.Get(key1(tableUnforgotten, dir))
	return listed
}

// unlistRemoved takes a directory off the list, if it is there.
func (a *apply) unlistRemoved(dir uint64) {
	if a.isUnforgotten(dir) {
		a.tx.Delete(key1(tableUnforgotten, dir))
		a.state.unforgotten--
	}
}

// takeRemoved takes the first directories off the list.
func (a *apply) takeRemoved(v *wire.TakeRemoved) (*wire.Result, error) {
	dirs, end := listIDs(a.tx, tableUnforgotten, nil, 0, listLimit(v.Limit))
	for _, dir := range dirs {
		a.unlistRemoved(dir)
	}
	return &wire.Result{Result: &wire.Result_RemovedDirs{RemovedDirs: &wire.RemovedDirs{Dirs: dirs, More: !end}}}, nil
}
