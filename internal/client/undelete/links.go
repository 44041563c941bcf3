package undelete

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/gate"
)

// Links has the files that were restored for hard links. It has no file that existed before, so a restore never gives
// another name to a file that is in use.
type Links map[linkedVersion]*linkedFile

// linkedVersion is a version of a file that had hard links.
type linkedVersion struct{ anchor, content eggs.InodeID }

// linkedFile is the file that the first name of a linkedVersion has got.
type linkedFile struct {
	restoring gate.Mutex // is held while one of its names is restored
	file      any        // its Result.File; nil: there is none yet
}

// restoreLinked restores a file. If it was a hard link, and another of its names has been restored, it links to that.
func (r *restorer) restoreLinked(n *node, e Entry) (Result, error) {
	v := e.Version
	if v.Anchor == 0 || e.DryRun {
		return r.restore(r.ctx, n, e)
	}
	key := linkedVersion{v.Anchor, cmp.Or(v.Content, v.Target)}
	if r.Links[key] == nil {
		r.Links[key] = &linkedFile{}
	}
	first := r.Links[key]
	r.scheduler.lock(&first.restoring)
	defer first.restoring.Unlock()
	e.LinkTo = first.file
	res, err := r.restore(r.ctx, n, e)
	switch {
	case err != nil || res.WasThere:
	case first.file == nil:
		first.file = res.File
	case !res.IsLinked:
		res.AddLack("its hard link")
	}
	return res, err
}
