package vfs

// state says how far a file under construction is on its way to being published.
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

// event is what happens to a file under construction.
type event uint8

const (
	onWrite     event = iota // its content changes
	onTruncate               // it is truncated to nothing
	onClose                  // a writer closes it, and others have it open still
	onCrash                  // a writer is killed, or ends by a fault
	onLastClose              // the last writer closes it
	onRelease                // somebody who never wrote closes it last, or RELEASE comes without a FLUSH
	events
)

// transitions is the publishing rule. The package comment has the same table, in the same order.
var transitions = [publish][events]state{
	// write, truncate, close, crash, last close, release
	finished:     {erofs, dirty, finished, finished, finished, finished},
	clean:        {dirty, dirty, clean, clean, clean, clean},
	dirty:        {dirty, dirty, acknowledged, torn, publish, publish},
	torn:         {dirty, dirty, acknowledged, torn, publish, torn},
	acknowledged: {acknowledged, acknowledged, acknowledged, acknowledged, publish, publish},
}

// on moves the draft to its next state, and reports whether it is to be published now. io is held.
func (d *draft) on(e event) (publishNow bool) {
	next := transitions[d.state][e]
	if next == publish {
		d.setState(dirty)
		return true
	}
	d.setState(next)
	return false
}

// setState is drafts.setState for a caller that holds io only. Most writes change no state, and take no lock.
func (d *draft) setState(s state) {
	if d.state == s {
		return
	}
	ds := d.fs.drafts
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.setState(d, s)
}

// setState keeps count of the unpublished drafts. mu is held, and the draft's io unless nobody else knows the draft.
func (ds *drafts) setState(d *draft, s state) {
	switch {
	case s.unpublished() && !d.state.unpublished():
		ds.unpublished++
	case d.state.unpublished() && !s.unpublished():
		ds.unpublished--
	}
	d.state = s
}
