package vfs

import (
	"errors"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/pagecache"
	"eggsfs/internal/mount/spool"
)

// commits is what a changeable file carries from one publish to the next. file.io guards it.
type commits struct {
	err           error // why the last one has failed and kept the changes; nil after a success
	indeterminate []indeterminateCommit
	partial       partialChanges

	overwrites bool // the changes replace another mount's version whole
	// announceFailed is set if the last attempt to link the file was a failed announcement, and no publish.
	announceFailed bool
	// starting is set while file.start creates the file.
	starting bool
	// lastWasInterim is set if the collector may thin out the previous version.
	lastWasInterim bool
	// changedInPlace is set once writeback has seen a write before the end. The file then is no log, although it may
	// only grow between two updates of its header.
	changedInPlace bool

	// These describe the publish in progress.
	kind     versionKind
	presumed bool                // it has not looked the file up (presume.go)
	turn     *registration.Lease // may be nil
}

// versionKind says why a version is published.
type versionKind struct {
	unasked bool // no program has asked for it, and the changes go on
	interim bool // the collector may thin it out: see commitWriteback
	ofLog   bool // it is a log's, even without an append
}

// commit publishes the content, unless the file has lost its name. by is whose call asks for it, or empty. io is held.
func (f *file) commit(by requester) error { return f.commitAs(versionKind{}, by) }

// commitAs is every publish of changes. A changeable file first waits for the rest of another program's append, since
// other mounts' lines would separate the two parts for good. It releases io for that wait, and so not after
// splitWrite.end.
func (f *file) commitAs(kind versionKind, by requester) error {
	f.pauseForWrite(func(start time.Time) bool { return f.isChangeable() && f.awaitsLineEnd(by, start) })
	if f.err != nil || !f.state.unpublished() {
		return f.err
	}
	f.commits.announceFailed, f.commits.kind = false, kind
	changeable := f.isChangeable()
	switch err := f.recoverName(); {
	case err != nil && changeable:
		return err
	case err != nil:
		return f.giveUp(err, false)
	}
	searchesAgain := changeable && f.standing() == claim.MovedAway
	if !f.hasName() && !searchesAgain {
		return f.orphanError()
	}

	start := time.Now()
	next, err := f.sendVersion()
	f.endTurn()
	switch {
	case err != nil:
		if changeable && errors.Is(err, client.ErrUnreportedLoss) {
			_ = f.keepStream() // for the commit after fsync(2); otherwise it is given up
		}
		return f.failCommit(err, eggs.KindOf(err) == eggs.Indeterminate)
	case next == nil:
		return f.orphanError()
	}
	w := f.writer
	if f.fsyncCalled && changeable {
		if err := f.syncPublished(w); err != nil {
			return f.failCommit(err, true) // the error may be another file's
		}
	}
	f.committed(next, start)
	if f.fsyncCalled && !changeable { // it could not repeat the commit
		return f.syncPublished(w)
	}
	return nil
}

// failCommit keeps the changes after a failed publish, so that the next close or fsync(2) tries again. It gives up a
// write-once file, a stream, and changes that cannot be merged with another mount's. io is held.
func (f *file) failCommit(err error, mayHaveLinked bool) error {
	if !f.isChangeable() || f.body.Streaming() || isUnmergeable(err) {
		return f.giveUp(err, f.isChangeable() && f.id != 0)
	}
	if mayHaveLinked && f.writer != nil {
		sent := indeterminateCommit{id: f.writer.ID(), later: spool.NewChanges(f.body.Size())}
		f.commits.indeterminate = append(f.commits.indeterminate, sent)
	}
	f.dropWriter()
	f.commits.err = err
	f.fs.log.Warn("a change could not be published", "inode", f.node, "err", err)
	return err
}

// committed records that send has published the file. io is held.
func (f *file) committed(next *client.Succession, start time.Time) {
	if f.isChangeable() {
		f.fs.names.put(f.node, f.info().at)
	}
	t := f.fs.inodes
	t.mu.Lock()
	if f.id == 0 {
		f.inode.unused = f.writer.ID() != f.node
	}
	f.id, f.first = f.writer.ID(), next.First
	f.own.sending = 0
	t.supersede(f)
	f.claim.On(claim.Publish)
	t.setState(f, clean)
	f.inode.lostMapping = nil
	at := f.at // another mount may have renamed a changeable file
	t.mu.Unlock()
	f.writer, f.sent = nil, nil
	f.guests = nil
	f.opens.published(f.id)
	f.changeBase(func(*client.Attr) { f.accessDeferred = false }) // what was observed is of the replaced version
	f.noteNamed(at)
	if err := f.mergeLateAttr(next); err != nil {
		f.fs.log.Warn("another mount's change of attributes may be undone", "name", at.name, "err", err)
	}
	f.body.Rebase(&lazyReader{fs: f.fs, id: f.id, uid: f.user}, f.wholeSize())
	f.writeback.SetLocal(0)
	f.writeback.Done()
	f.setLineage(next.Lineage(f.id))
	f.notePublished()
	c := &f.commits
	c.err, c.indeterminate = nil, nil
	c.lastWasInterim, c.partial.lastUnasked = c.kind.interim, c.kind.unasked
	f.fs.log.Debug("published", "inode", f.id, "name", at.name, "size", f.body.Size(), "took", time.Since(start))
}

// noteNamed follows the link of a version. The kernel does not expect that to change the directory's times. io is held.
func (f *file) noteNamed(at dentry) {
	f.fs.names.put(f.id, at)
	if f.fs.config.DirTimeout > 0 && !at.inAnchor() {
		f.fs.kernel.InvalidateTimes(at.dir)
	}
}

// syncPublished waits for write-behind after w was closed. The file is queued by then, so a timeout does not mean that
// it stays unpublished. io is held.
func (f *file) syncPublished(w Writer) error {
	err := f.fs.syncFile(f.changedBy.UID, 0)
	if err == nil && w != nil {
		return w.LinkErr() // another program's fsync(2) may have reported it since the close
	}
	if !isOutage(err) {
		return err
	}
	return f.errorOf("fuse.publish", eggs.Indeterminate, err)
}

// giveUp fails the file after a failed publish, keeps its content as an unfinished version, and returns err. In an
// outage the content waits for the last RELEASE, so that close(2) does not wait a second time. io is held.
func (f *file) giveUp(err error, keepName bool) error {
	if f.err == err { // a caller further down has given it up
		return err
	}
	f.lease.End()
	f.err, f.loss.unarchived = err, true
	if !keepName {
		f.unlink(claim.Unlinked)
	}
	f.setState(clean)
	f.charge.Release()
	f.fs.log.Warn("a file could not be published", "inode", f.node, "err", err)
	if isOutage(err) {
		f.tellFate(backlog.Saving, 0)
	} else {
		f.archiveUnfinished()
	}
	return err
}

// afterLastWriter follows a release that leaves a changeable file to its readers. io is held.
func (f *file) afterLastWriter() {
	if f.err != nil && f.id != 0 {
		f.revert()
		f.settle(pagecache.Release)
	}
	if !f.state.unpublished() {
		f.lease.End()
	}
}

// revert returns to the published version when a change is lost and all its writers are gone. Otherwise the file would
// be unusable on this mount as long as a reader has it open.
func (f *file) revert() {
	a, err := f.fs.client.Stat(f.fs.ctx, f.id)
	if err != nil {
		return
	}
	f.fs.inodes.onDiscard(f.node)
	if f.loss.unarchived || f.state.unpublished() {
		f.archiveUnfinished()
	}
	f.dropWriter()
	f.charge.Release()
	f.adopt(&a)
	f.setState(clean)
	f.err, f.commits.err, f.commits.indeterminate = nil, nil, nil
}
