package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// This file decides which files maintenance covers: counts of unsafe files, repair, scrubs and the search after a
// restore. It covers every linked file, and the certified content of every file under construction.
//
// A writer knows the blocks of a span only until it has certified it, and reads like any other reader. So a swap needs
// nothing from the writer. It must only leave an uncertified last span alone.

// coveredFile is a file that maintenance covers. The zero value is none.
type coveredFile struct {
	*FileRecord
	end uint64 // bytes; an uncertified span may follow
}

// coverageOf takes the two records that a file may have.
func coverageOf(linked *FileRecord, t *TransientRecord) coveredFile {
	switch {
	case linked != nil:
		return coveredFile{linked, linked.Size}
	case t.GetCovered():
		return coveredFile{t.File, t.cleanSize()}
	}
	return coveredFile{}
}

func (f coveredFile) exists() bool { return f.FileRecord != nil }

// readCovered is coverageOf for stored records.
func readCovered(r statestore.Reader, id eggs.InodeID) coveredFile {
	if f, ok := load[FileRecord](r, key1(tableFile, id)); ok {
		return coverageOf(f, nil)
	}
	t, _ := load[TransientRecord](r, key1(tableTransient, id))
	return coverageOf(nil, t)
}

// covered is coverageOf for the records of this entry.
func (a *apply) covered(id eggs.InodeID) coveredFile {
	if f := a.files.getInAnyVolume(a.tx, id); f != nil {
		return coverageOf(f, nil)
	}
	return coverageOf(nil, a.transient.getInAnyVolume(a.tx, id))
}

// flushCoverage decides about the transient files that the entry has changed. So a file that one entry certifies and
// links is never covered without a name, and an expired one stays covered until the collector begins with it.
func (a *apply) flushCoverage() {
	if a.version() < wire.OpenFilesVersion {
		return
	}
	if a.m.version.Load() < wire.OpenFilesVersion {
		a.touchUnfinished()
	}
	for _, s := range a.transient.slots {
		t := s.rec
		if t == nil || !s.dirty {
			continue
		}
		was := t.Covered
		t.Covered = !t.isExpired(a.state.time) && t.cleanSize() > 0
		if t.HasRisks && (was || t.Covered) {
			a.risksOf(s.id)
		}
	}
}
