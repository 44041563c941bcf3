package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxExtents bounds the extents of a file. Each one costs two writes when the file is created, and when it is removed.
const maxExtents = 4096

// Only appendExtent and dropExtents change reference counts.

// shareSpans appends a range of another file.
func (a *apply) shareSpans(v *wire.ShareSpans) (*wire.Result, error) {
	id, t, err := a.writing(v.File)
	if err != nil {
		return nil, err
	}
	source := eggs.InodeID(v.Source)
	f, size, err := a.source(source)
	switch {
	case err != nil:
		return nil, err
	case source == id || v.Size == 0 || v.SourceOffset > size || v.Size > size-v.SourceOffset:
		return nil, fail(eggs.Invalid, source, "", fmt.Sprintf(
			"%d bytes at %d are not a range of another file of %d bytes", v.Size, v.SourceOffset, size))
	}
	if err := atEnd(id, t, v.Offset, v.Size); err != nil {
		return nil, err
	}
	return nil, a.appendRange(id, t, extentsIn(a.tx, source, f, v.SourceOffset, v.SourceOffset+v.Size))
}

// source returns a file whose spans may be shared, and the size up to which they may.
func (a *apply) source(id eggs.InodeID) (*FileRecord, uint64, error) {
	if id.Kind() != eggs.KindFile || id.Shard() != a.m.shard {
		return nil, 0, fail(eggs.Invalid, id, "", "the source is not a file of this shard")
	}
	if f := a.files.get(a.tx, id); f != nil && !f.Nameless {
		return f, f.Size, refuseStub(id, f)
	}
	t := a.transient.get(a.tx, id)
	switch {
	case t == nil || t.isExpired(a.now):
		return nil, 0, fail(eggs.NotExist, id, "", "the source was deleted")
	case a.listed(a.entry.Unproven):
		return nil, 0, fail(eggs.Permission, id, "", "wrong cookie of the source")
	}
	return t.File, t.cleanSize(), nil
}

// appendRange appends what extentsIn has returned.
func (a *apply) appendRange(id eggs.InodeID, t *TransientRecord, all []extent) error {
	for i, x := range all {
		if x.holder == id {
			return fail(eggs.Invalid, id, "", "the source shares spans of the file itself")
		}
		if (i == 0 || i == len(all)-1) && x.wholeSpans(a.tx) != x {
			return fail(eggs.Invalid, x.holder, "", "the range begins or ends within a span")
		}
		if err := a.addExtent(id, t.File, x, i == 0); err != nil {
			return err
		}
	}
	if t.File.Ctime = int64(a.now); !t.MtimeGiven {
		t.File.Mtime = int64(a.now)
	}
	return nil
}

// addExtent appends an extent to a file. With mayJoin, it extends the last one if it continues that.
func (a *apply) addExtent(id eggs.InodeID, f *FileRecord, x extent, mayJoin bool) error {
	if mayJoin && f.Extents > 0 {
		last := extentBefore(a.tx, id, f.Size)
		if last.end() == f.Size && last.holder == x.holder && last.offset+last.size == x.offset {
			last.size, f.Size, f.Shared = last.size+x.size, f.Size+x.size, f.Shared+x.size
			a.tx.Set(key2(tableExtent, id, last.at), last.record())
			return nil
		}
	}
	if f.Extents == maxExtents {
		return fail(eggs.TooLarge, id, "", fmt.Sprintf("a file can share %d ranges of others at most", maxExtents))
	}
	return a.appendExtent(id, f, x)
}

// appendExtent is addExtent for a new record, without a limit.
func (a *apply) appendExtent(id eggs.InodeID, f *FileRecord, x extent) error {
	x.at = f.Size
	f.Size, f.Shared = f.Size+x.size, f.Shared+x.size
	holder := a.changeHolder(x.holder)
	if holder == nil {
		return fail(eggs.Corrupt, x.holder, "", "the file that holds shared spans is missing")
	}
	holder.References++
	f.Extents++
	a.tx.Set(key2(tableExtent, id, x.at), x.record())
	return nil
}

// changeHolder returns the record of a linked or transient file, marked as changed, or nil.
func (a *apply) changeHolder(id eggs.InodeID) *FileRecord {
	if f := a.files.getInAnyVolume(a.tx, id); f != nil {
		a.files.touch(a.tx, id)
		return f
	}
	if t := a.transient.getInAnyVolume(a.tx, id); t != nil {
		a.transient.touch(a.tx, id)
		return t.File
	}
	return nil
}

// dropExtents removes the extents of a file that no one will read again. A nameless holder that loses its last
// reference becomes garbage. The caller stores f.
func (a *apply) dropExtents(id eggs.InodeID, f *FileRecord) {
	if f.Extents == 0 {
		return
	}
	for _, x := range extentsIn(a.tx, id, f, 0, f.Size) {
		if x.holder == id {
			continue
		}
		a.tx.Delete(key2(tableExtent, id, x.at))
		holder := a.changeHolder(x.holder)
		if holder.GetReferences() == 0 {
			continue // Check reports that
		}
		if a.version() >= wire.SharedRewriteVersion {
			holder.DroppedReferences++
		}
		if holder.References--; holder.References == 0 && holder.Nameless {
			holder.Nameless = false
			a.makeOrphan(x.holder, 0, "")
		}
	}
	f.Extents = 0
}

// retire is for a file under construction that has expired or is scrapped. It drops its extents. If others refer to its
// spans, it becomes a nameless linked file, which repair covers, and retire reports true.
func (a *apply) retire(id eggs.InodeID, t *TransientRecord) (kept bool) {
	if t.File.Extents == 0 && t.File.References == 0 {
		return false
	}
	a.transient.touch(a.tx, id)
	if a.dropExtents(id, t.File); t.File.References == 0 {
		return false
	}
	if s, ok := spanRecord(a.tx, id, t.File.Last); ok && wire.SpanState(t.State) == wire.SpanState_DIRTY {
		a.setAside(id, t, s)
	}
	t.File.Nameless = true
	a.finishFile(id, t)
	return true
}

// finishFile makes a transient file a linked one.
func (a *apply) finishFile(id eggs.InodeID, t *TransientRecord) {
	a.files.add(id, t.File) // it was transient, so it is not there
	a.transient.put(a.tx, id, nil)
	a.recountRisks(id)
}

// collectable returns a file that the collector may destroy. The record is nil if its spans are shared, so that the
// collector is done with it.
func (a *apply) collectable(file uint64) (eggs.InodeID, *TransientRecord, error) {
	id, t, err := a.expired(file)
	if err == nil && a.retire(id, t) || err != nil && a.files.get(a.tx, id).GetNameless() {
		return id, nil, nil
	}
	return id, t, err
}

// completeFile allows the CDC to link a file.
func (a *apply) completeFile(v *wire.CompleteFile) (*wire.Result, error) {
	_, t, err := a.writing(v.File)
	if err == nil {
		t.Complete = true
	}
	return nil, err
}

// beginLink ends the construction of a file before it gets a name in another shard.
func (a *apply) beginLink(v *wire.BeginLink) (*wire.Result, error) {
	if v.Successor != 0 && a.inherits() {
		return a.sealReplaced(v)
	}
	id := eggs.InodeID(v.File)
	t, err := a.unfinished(id)
	switch {
	case err != nil:
		return nil, err
	case t.isExpired(a.now):
		return nil, fail(eggs.Expired, id, "", "")
	case !t.Complete:
		return nil, fail(eggs.Permission, id, "", "its writer has not completed the file")
	case wire.SpanState(t.State) != wire.SpanState_CLEAN || t.File.Size != v.Size:
		return nil, fail(eggs.Invalid, id, "", "the file has another size, or its last span is not certified")
	}
	if err := joinVolume(id, t.File, v.Volume); err != nil {
		return nil, err
	}
	t.File.Ctime, t.File.Linking = int64(a.now), true
	a.finishFile(id, t)
	return a.beginInheritance(v, t.File)
}

// linkForeign gives a name to a file of another shard, after beginLink.
func (a *apply) linkForeign(v *wire.LinkFile) (*wire.Result, error) {
	if id := eggs.InodeID(v.File); !id.Valid() || id.Kind() != eggs.KindFile {
		return nil, fail(eggs.Invalid, id, v.Name, "not a file")
	}
	return a.linkEdge(v, &EdgeRecord{Target: v.File, Size: v.Size})
}

// endLink follows beginLink. The file may have been linked, deleted and collected in between.
func (a *apply) endLink(v *wire.EndLink) (*wire.Result, error) {
	if v.Successor != 0 && a.inherits() {
		return a.unsealReplaced(v), nil
	}
	id := eggs.InodeID(v.File)
	f := a.files.get(a.tx, id)
	if !f.GetLinking() {
		return nil, nil
	}
	f.Linking = false
	f.endInheritance(v)
	if a.files.touch(a.tx, id); v.Refused {
		a.files.put(a.tx, id, nil)
		a.recountRisks(id)
		a.transient.add(id, &TransientRecord{
			File: f, Deadline: f.limitDeadline(a.now + ConstructionLife), Dir: v.Dir, Name: v.Name, MtimeGiven: true,
		})
	} else {
		f.FirstDir = a.firstDir(v.Dir)
	}
	return nil, nil
}
