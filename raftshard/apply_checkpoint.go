package raftshard

import (
	"math"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// keep makes a file under construction, which may be nil, a checkpoint of a name: see wire.SetAttr.keep_as.
func (a *apply) keep(t *TransientRecord, name string) {
	if t != nil && a.version() >= wire.WritebackVersion && eggs.CheckName(name) == nil {
		t.Name, t.KeptDeadline = name, t.Deadline
		a.noteWriter(t)
	}
}

// detachedWriter stands for a writer whose registrations say nothing about the file, as after an unlink.
const detachedWriter = math.MaxUint64

// detach makes a checkpoint, which may be nil, wait for its deadline.
func (t *TransientRecord) detach() {
	if t != nil {
		t.Writer = detachedWriter
	}
}

// noteWriter records the client of a checkpoint, if it has a registration in this shard that shows it alive. Another
// shard could not tell the archived checkpoint from a rival's file: see isOwnCheckpoint.
func (a *apply) noteWriter(t *TransientRecord) {
	if a.version() < wire.SilentWriterVersion || t.Writer == detachedWriter {
		return
	}
	t.Writer = 0
	if _, registered := a.tx.Get(key2(tableRegistration, t.Dir, a.req.Client)); registered {
		t.Writer = a.req.Client
	}
}

// idleAfter is for how long a checkpoint must be unchanged before the collector asks about its writer. A client that
// is evicted while it runs has registered again by then.
const idleAfter = eggs.Time(2 * time.Minute)

// isIdle reports whether the file is a checkpoint that is to be archived if its writer is silent.
func (t *TransientRecord) isIdle(now eggs.Time) bool {
	changed := eggs.Time(t.Deadline) - life(t)
	isWatched := t.Writer != 0 && t.Writer != detachedWriter
	return isWatched && t.isKept() && t.awaitsArchive() && now-changed >= idleAfter
}

func (t *TransientRecord) awaitsArchive() bool {
	return t.ArchivedAs == 0 && t.Adopter == 0 && t.cleanSize() > 0
}

// isOwnCheckpoint reports whether a snapshot edge has an archived checkpoint of the request's client.
func (a *apply) isOwnCheckpoint(s *SnapshotRecord) bool {
	return s.Owned && a.req.Client != 0 && a.files.get(a.tx, eggs.InodeID(s.Target)).GetCheckpointOf() == a.req.Client
}

// isKept reports whether the file outlasts its deadline. Any verb that ends a file sets another deadline, which ends
// this too. A file with the spans of a retained one is never kept: see limitDeadline.
func (t *TransientRecord) isKept() bool {
	return t.KeptDeadline != 0 && t.KeptDeadline == t.Deadline && t.File.GetLastDeadline() == 0
}

// isExpired reports whether the file belongs to the collector.
func (t *TransientRecord) isExpired(now eggs.Time) bool {
	return eggs.Time(t.Deadline) <= now && !t.isKept()
}

// keepForAdopter lets the scratch file of a checkpoint's span wait for its writer as long as the checkpoint does.
func (a *apply) keepForAdopter(scratch eggs.InodeID, t *TransientRecord, adopter eggs.InodeID) {
	if a.version() < wire.OpenFilesVersion || adopter == 0 || adopter == scratch || t.Name != "" {
		return
	}
	if checkpoint := a.transient.get(a.tx, adopter); checkpoint != nil && checkpoint.isKept() {
		t.Adopter, t.KeptDeadline = uint64(adopter), t.Deadline
	}
}

func (a *apply) markArchived(v *wire.MarkArchived) (*wire.Result, error) {
	id := eggs.InodeID(v.File)
	t, err := a.unfinished(id)
	if err != nil {
		return nil, err
	}
	if !t.isKept() || t.Deadline != v.Deadline {
		return nil, fail(eggs.Conflict, id, "", "its writer has returned")
	}
	t.ArchivedAs = v.Version
	a.transient.touch(a.tx, id)
	if f := a.files.get(a.tx, eggs.InodeID(v.Version)); f != nil && t.Writer != 0 {
		f.CheckpointOf = t.Writer
		a.files.touch(a.tx, eggs.InodeID(v.Version))
	}
	return nil, nil
}

// maxUncertified is for how long after its deadline a file with an uncertified span waits for its writer: a long
// weekend. Meanwhile the disks keep a tombstone of each block of the shard that is written and erased.
const maxUncertified = eggs.Time(72 * time.Hour)
