package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// touchRenamed advances the ctime of the file that an edge names, by which incremental backups find a renamed file.
// reported is the time that write-behind has shown, or 0.
//
// It returns the file's id instead if the client has to do that: for a file of another shard, and for a hard link,
// whose anchor's leases the leader has not recalled. Otherwise it returns 0.
func (a *apply) touchRenamed(e *EdgeRecord, reported int64) (left uint64) {
	id := eggs.InodeID(e.Target)
	if a.version() < wire.RenameCtimeVersion || id.IsDir() {
		return 0
	}
	if id.Shard() != a.m.shard || e.Anchor != 0 {
		return e.Target
	}
	if f := a.files.get(a.tx, id); f != nil {
		f.Ctime = max(f.Ctime+1, a.ctimeOf(reported))
		a.files.touch(a.tx, id)
	}
	return 0
}

// renamed calls touchRenamed for the edges that a Rename has moved, and returns its result.
func (a *apply) renamed(reported int64, moved ...*EdgeRecord) *wire.Result {
	var untouched []uint64
	for _, e := range moved {
		if id := a.touchRenamed(e, reported); id != 0 {
			untouched = append(untouched, id)
		}
	}
	if untouched == nil {
		return nil
	}
	return &wire.Result{Result: &wire.Result_Renamed{Renamed: &wire.Renamed{Untouched: untouched}}}
}

// recordMove updates the directory that a file of this shard records. It is only a hint, which its readers verify.
func (a *apply) recordMove(id eggs.InodeID, dir uint64) {
	if a.entry.Version < wire.ManyFilesVersion || !eggs.InodeID(dir).IsDir() || id.IsDir() || id.Shard() != a.m.shard {
		return
	}
	if f := a.files.get(a.tx, id); f != nil {
		f.FirstDir = dir
		a.files.touch(a.tx, id)
	}
}
