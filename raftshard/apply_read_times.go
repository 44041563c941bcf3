package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// hasAccessTime reports whether a record, which may be nil, has attributes that programs can see.
func (f *FileRecord) hasAccessTime() bool { return f != nil && !f.Nameless && !f.isStub() }

// accessTime returns the access time of the live file. A snapshot shows Atime.
func (f *FileRecord) accessTime() int64 {
	if f.Read == 0 { // Atime may be negative
		return f.Atime
	}
	return max(f.Atime, f.Read)
}

// noteReads stores the time in the files that the leader has found due: see Shard.doNoteReads.
func (a *apply) noteReads(v *wire.NoteReads) (*wire.Result, error) {
	for _, file := range v.Files {
		id := eggs.InodeID(file)
		if f := a.files.get(a.tx, id); f.hasAccessTime() {
			f.Read = max(f.Read, v.Time)
			a.files.touch(a.tx, id)
		}
	}
	return nil, nil
}
