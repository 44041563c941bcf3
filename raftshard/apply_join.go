package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// joinFile moves the spans of a linked file to the end of a file under construction, and removes the linked file with
// its name. Shared spans stay where they are, and the file refers to them. A file that a named snapshot may retain is
// only unlinked.
func (a *apply) joinFile(v *wire.JoinFile) (*wire.Result, error) {
	id, t, err := a.writing(v.File)
	if err != nil {
		return nil, err
	}
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	e := a.edge(&p)
	if e == nil {
		return nil, p.fail(eggs.NotExist, "")
	}
	if err := a.checkUnlocked(&p, e); err != nil {
		return nil, err
	}
	if err := a.checkMovable(&p, e); err != nil {
		return nil, err
	}
	part := eggs.InodeID(e.Target)
	f := a.files.get(a.tx, part)
	switch {
	case v.Target != e.Target:
		return nil, p.fail(eggs.Conflict, "the name is another inode's now")
	case e.Anchor != 0:
		return nil, p.fail(eggs.Invalid, "a hard link cannot be joined")
	case f == nil || len(f.Symlink) > 0:
		return nil, p.fail(eggs.Invalid, "not a file of this shard")
	}
	if err := atEnd(id, t, v.Offset, f.Size); err != nil {
		return nil, err
	}
	stays := len(a.handedOver(&p, e)) > 0
	switch {
	case f.isShared():
		if err = a.appendRange(id, t, extentsIn(a.tx, part, f, 0, f.Size)); !stays {
			a.makeOrphan(part, p.dir, p.name)
		}
	case stays:
		err = a.lendSpans(part, f, id, t)
	default:
		a.uncountFrozen(f)
		err = a.moveSpans(part, id, t)
		a.files.put(a.tx, part, nil)
	}
	if err != nil {
		return nil, err
	}
	a.unlinkName(&p, e, stays, a.now)
	return nil, nil
}

// lendSpans is moveSpans for a file that stays, and refers to its former spans. The joined file cannot refer to them
// instead, since it may have more parts than maxExtents.
func (a *apply) lendSpans(part eggs.InodeID, f *FileRecord, id eggs.InodeID, t *TransientRecord) error {
	moved := extent{holder: id, offset: t.File.Size, size: f.Size}
	if err := a.moveSpans(part, id, t); err != nil || moved.size == 0 {
		return err
	}
	t.File.LastDeadline = t.File.limitDeadline(a.now + ConstructionLife)
	f.Size, f.Spans, f.Last, f.Content = 0, 0, 0, 0
	a.files.touch(a.tx, part)
	return a.appendExtent(part, f, moved)
}

// limitDeadline returns the deadline that a file under construction gets in place of t. Before version 26 repair does
// not cover such a file, so a client must not keep the spans of a retained one there for long.
func (f *FileRecord) limitDeadline(t eggs.Time) int64 {
	if f.LastDeadline != 0 {
		return min(int64(t), f.LastDeadline)
	}
	return int64(t)
}

// moveSpans moves all spans of a linked file to the end of a file under construction.
func (a *apply) moveSpans(from, id eggs.InodeID, t *TransientRecord) error {
	prefix := key1(tableSpan, from)
	var offsets []uint64
	a.tx.Scan(prefix, after(prefix), false, func(k, _ []byte) bool {
		offsets = append(offsets, u64(k[9:]))
		return true
	})
	for _, offset := range offsets {
		s, ok := spanRecord(a.tx, from, offset)
		if !ok {
			return fail(eggs.Corrupt, from, "", "a span cannot be read")
		}
		a.removeSpanRecord(from, offset, s)
		a.appendSpan(id, t, s)
		a.certified(t, s)
	}
	return nil
}
