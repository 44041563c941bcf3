package vfs

import (
	"cmp"
	"context"
	"time"
)

// pollInterval is how often open changeable files are compared with what other mounts have published. The collector
// leaves a version that was replaced alone for 10 minutes.
const pollInterval = 5 * time.Second

const (
	// logShare bounds the time that publishing an open log takes, to one part in this many.
	logShare = 20
	// logPart is how many bytes a log gets in pollInterval. A file that gets more is not published until it slows down,
	// so that a stream is sent once.
	logPart = 1 << 20
)

func (fs *FS) pollLoop() {
	tick := time.NewTicker(cmp.Or(fs.config.PollInterval, pollInterval))
	defer tick.Stop()
	for {
		select {
		case <-fs.ctx.Done():
			return
		case <-tick.C:
			fs.Poll()
		}
	}
}

// Poll updates open changeable files to what other mounts have published, for programs that only wait, and publishes
// logs that programs keep open. The FS calls it every Config.PollInterval.
func (fs *FS) Poll() {
	for _, f := range changeableOf(fs.inodes.all()) {
		_ = f.update(fs.ctx) // the next poll tries again
		f.publishLog()
		f.detachBase(fs.ctx)
	}
}

// logActivity tells a log from other files by the changes since the last version. file.io guards it.
type logActivity struct {
	appended bool  // something was written by a descriptor that appends (O_APPEND)
	inPlace  bool  // something else was written, and the file was not emptied afterwards
	recent   int64 // bytes appended since the last poll
}

func (l *logActivity) noteWrite(n int64, appends bool) {
	if appends {
		l.appended, l.recent = true, l.recent+n
	} else {
		l.inPlace = true
	}
}

func (l *logActivity) isLog() bool { return l.appended && !l.inPlace }

// publishLog publishes what programs have appended to a file that they keep open. A log is read from the front, so
// that each part of it is whole.
func (f *changeable) publishLog() {
	defer f.mode().dropStalePages(true)
	f.io.Lock()
	defer f.io.Unlock()
	if f.changeable.Load() != f { // it was renamed into a write-once directory since Poll listed it
		return
	}
	isLog := f.activity.isLog() && f.activity.recent <= logPart && f.body.Size() <= f.fs.config.ChangeMax
	f.activity.recent = 0
	if !isLog || !f.state.unpublished() || !f.info().linked || f.err != nil || f.midLine(nil) ||
		time.Since(f.lastCommit) < logShare*f.commitTook {
		return
	}
	_ = f.commit() // it logs a failure, and the next poll tries again
}

// detachBase copies the version that the file builds on to this machine, if another one may have replaced it: the
// collector removes it before long. A file stays with such a version while it has changes, is mapped, or has lost
// track of its name.
func (f *changeable) detachBase(ctx context.Context) {
	f.io.Lock()
	defer f.io.Unlock()
	s := f.info()
	if s.id == 0 || !f.body.HasBase() {
		return
	}
	if !s.unpublished && (!s.linked && s.orphan != movedAway || f.body.Size() > f.fs.config.ChangeMax) {
		return
	}
	if a, err := f.fs.lookupVersion(ctx, s.at, f.first); err != nil || a != nil && a.ID == s.id {
		return
	}
	f.dropWriter() // it may be the base
	if err := f.body.DetachBase(); err != nil {
		f.fs.log.Warn("a version that is in use may be lost", "name", s.at.name, "err", err)
	}
}
