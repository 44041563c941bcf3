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
	// logShare bounds the time that publishing an open log takes: one part of so many.
	logShare = 20
	// logPart is how many bytes a log gets in pollInterval. A file that gets more is not published until it slows down,
	// so that a stream is sent once.
	logPart = 1 << 20
)

func (f *FS) pollLoop() {
	tick := time.NewTicker(cmp.Or(f.config.PollInterval, pollInterval))
	defer tick.Stop()
	for {
		select {
		case <-f.ctx.Done():
			return
		case <-tick.C:
			f.Poll()
		}
	}
}

// Poll updates open changeable files to what other mounts have published, for programs that only wait, and publishes
// logs that programs keep open. The FS calls it every Config.PollInterval.
func (f *FS) Poll() {
	for _, d := range f.drafts.changeable() {
		_ = d.catchUp(f.ctx) // the next poll tries again
		d.publishLog()
		d.keepBase(f.ctx)
	}
}

// logActivity tells a log from other files by the changes since the last version. draft.io guards it.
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
func (d *draft) publishLog() {
	defer d.settlePages()
	d.io.Lock()
	defer d.io.Unlock()
	isLog := d.activity.isLog() && d.activity.recent <= logPart && d.body.Size() <= d.fs.config.ChangeMax
	d.activity.recent = 0
	if !isLog || !d.state.unpublished() || !d.info().linked || d.err != nil || d.piece.awaited(nil) ||
		time.Since(d.published) < logShare*d.took {
		return
	}
	_ = d.publish() // it logs why, and the next one tries again
}

// keepBase copies the version that a draft builds on to this machine, if another one may have replaced it: the
// collector removes it before long. A draft stays with such a version while it has changes, is mapped, or has lost
// track of its file.
func (d *draft) keepBase(ctx context.Context) {
	d.io.Lock()
	defer d.io.Unlock()
	s := d.info()
	if s.id == 0 || !d.body.HasBase() {
		return
	}
	if !s.unpublished && (!s.linked && s.orphan != movedAway || d.body.Size() > d.fs.config.ChangeMax) {
		return
	}
	if a, err := d.fs.lookupVersion(ctx, s.at, d.first); err != nil || a != nil && a.ID == s.id {
		return
	}
	d.dropWriter() // it may be the base
	if err := d.body.DetachBase(); err != nil {
		d.fs.log.Warn("a version that is in use may be lost", "name", s.at.name, "err", err)
	}
}
