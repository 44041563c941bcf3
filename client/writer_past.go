package client

import (
	"context"
	"encoding/binary"
	"errors"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Archiver is a Writer that can keep an unfinished file in the past. The writers of a cluster are Archivers.
type Archiver interface {
	Saver
	// Archive ends the writer. What was written becomes a past version of the name that the file was to get, and is
	// Unfinished. The name leads to what it led to before. Nothing is left of an empty file. After an error the file is
	// where Leave leaves it.
	Archive(ctx context.Context) error
}

var _ Archiver = (*writer)(nil)

const (
	// archiveTries bounds how often Archive begins anew because somebody else has changed the name.
	archiveTries = 4
	// unfinishedXattr is the hidden attribute that marks an unfinished file.
	//
	//	0  1 version, 1
	//	1  8 the file's id, little end first: a mount of the first release gives attributes to what replaces a file
	unfinishedXattr    = hiddenPrefix + "unfinished"
	unfinishedVersion1 = 1
)

// Archive makes what was written a past version.
func (w *writer) Archive(ctx context.Context) error {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if w.Size() == 0 {
		w.giveUp(true)
		return nil
	}
	defer w.giveUp(false)
	err := w.usable()
	if err == nil {
		err = w.save(ctx) // so it is durable, whatever becomes of the rest
	}
	if err == nil {
		err = w.archive(ctx)
	}
	return fail("Archive", w.ID(), w.name, notExistIfRemoved(err))
}

// archive gives the saved file its name and takes the name away again, in one request, which nobody sees in part. wmu
// is held.
func (w *writer) archive(ctx context.Context) error {
	for try := 1; ; try++ {
		now, err := w.c.lookupName(ctx, w.dir, w.name)
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return err
		}
		if now.Target != 0 && !w.adopts { // an earlier version ignores LinkFile.replaces
			return eggs.E("", eggs.Unsupported, "the cluster is of an earlier version")
		}
		_, err = w.request(ctx, func() []*wire.Verb { return w.archiveVerbs(now) })
		changed := errors.Is(err, eggs.Conflict) || errors.Is(err, eggs.Exist)
		if !changed || try == archiveTries {
			return err
		}
	}
}

// archiveVerbs mark the file, link it in the place of what has the name now, and bring that back. mu is held.
func (w *writer) archiveVerbs(now Entry) []*wire.Verb {
	file, dir := w.fileRef(), uint64(w.dir)
	verbs := []*wire.Verb{{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: file, Cookie: w.cookie, Name: unfinishedXattr, Value: unfinishedValue(w.id),
	}}}}
	for _, v := range w.linkVerbs() {
		if v.GetLinkFile() == nil {
			verbs = append(verbs, v)
		}
	}
	verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: file, Cookie: w.cookie, Dir: dir, Name: w.name,
		IfAbsent: now.Target == 0, Replaces: uint64(now.Target),
	}}})
	if now.Target == 0 {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_Unlink{
			Unlink: &wire.Unlink{Dir: dir, Name: w.name, Target: uint64(w.id)},
		}})
		// LinkFile has ended the reservation of the name, which another writer may still need.
		if r := w.c.reserved.inUse(reservedName{w.dir, w.name}); r != nil && r != w.res {
			verbs = append(verbs, r.reserveVerb())
		}
		return verbs
	}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
		Dir: dir, Name: w.name, Time: int64(now.Time), Target: uint64(now.Target), To: w.name, Replace: true,
	}}})
}

func unfinishedValue(id eggs.InodeID) []byte {
	return binary.LittleEndian.AppendUint64([]byte{unfinishedVersion1}, uint64(id))
}

// isUnfinished reports whether a file's attributes mark it as unfinished.
func isUnfinished(a *wire.Attr) bool {
	b := a.Xattrs[unfinishedXattr]
	return len(b) == 9 && b[0] == unfinishedVersion1 && binary.LittleEndian.Uint64(b[1:]) == a.Id
}

// finishVerb takes the mark from a file.
func finishVerb(id eggs.InodeID) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
		Id: uint64(id), Name: unfinishedXattr, Remove: true,
	}}}
}
