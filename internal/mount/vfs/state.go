package vfs

import "eggsfs/internal/mount/closing"

// state says how far an open file is from being published.
type state uint8

const (
	finished     state = iota // it is a published file with content, which nobody has truncated yet
	clean                     // all that was written is published
	dirty                     // something was written that is not published
	torn                      // a writer crashed, and may have left the content half written
	acknowledged              // close(2) has told a writer that its content is safe

	// The last two are answers of the table. No file stays in them.

	publish // publish it now: it is clean if that succeeds, and dirty until then
	erofs   // refuse the event with EROFS
)

func (s state) String() string {
	return [...]string{"finished", "clean", "dirty", "torn", "acknowledged", "publish", "EROFS"}[s]
}

// unpublished reports whether there is something to publish.
func (s state) unpublished() bool { return s >= dirty }

// transitions is the publishing rule. The package comment has the same table, in the same order.
var transitions = [publish][closing.None]state{
	// write, truncate, close, crash, last close, release
	finished:     {erofs, dirty, finished, finished, finished, finished},
	clean:        {dirty, dirty, clean, clean, clean, clean},
	dirty:        {dirty, dirty, acknowledged, torn, publish, publish},
	torn:         {dirty, dirty, acknowledged, torn, publish, torn},
	acknowledged: {acknowledged, acknowledged, acknowledged, acknowledged, publish, publish},
}

// stateFor returns the state as a handle sees it, which may be nil. A closed write-once file stays clean until RELEASE,
// for children that have inherited a descriptor. For a handle that was opened meanwhile it is finished. io is held.
func (f *file) stateFor(h *Handle) state {
	if f.state == clean && h != nil && h.foundFinished > f.publishes && !f.isChangeable() {
		return finished
	}
	return f.state
}

// on moves the file to its next state, and reports whether it is to be published now. io is held.
func (f *file) on(e closing.Event) (publishNow bool) {
	next := transitions[f.state][e]
	if next == publish {
		f.setState(dirty)
		return true
	}
	f.setState(next)
	return false
}

// apply is on, and publishes the file if the rule says so. io is held.
func (f *file) apply(e closing.Event, by requester) error {
	if e != closing.None && f.on(e) {
		f.stamp(by.Caller)
		return f.commit(by)
	}
	return nil
}

// setState is inodeTable.setState for a caller that holds io only. Most writes change no state, and take no lock.
func (f *file) setState(s state) {
	if f.state == s {
		return
	}
	t := f.fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setState(f, s)
}

// setState keeps count of the unpublished files. mu is held, and the file's io.
func (t *inodeTable) setState(f *file, s state) {
	switch {
	case s.unpublished() && !f.state.unpublished():
		t.unpublished++
	case f.state.unpublished() && !s.unpublished():
		t.unpublished--
		f.publishes++
	}
	f.state = s
}
