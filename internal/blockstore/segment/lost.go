package segment

import (
	"errors"
	"maps"
	"slices"
	"time"

	"eggsfs/eggs"
)

const (
	// settleTime is how long the directory must have been unchanged, so that the next change gives it another time.
	settleTime = 2 * time.Second
	// listedPerSecond limits the listings of a changing directory, in names: about a thousandth of a core.
	listedPerSecond = 1000
)

// LossDetector keeps the evidence that blocks of a store are lost, until the store's user has dealt with it. It is
// guarded by the store's lock, which its unexported methods expect to be held.
type LossDetector struct {
	store *Store

	missing map[uint32]*missingSegment // by number; the manifest goes on listing them
	hidden  int                        // counts losses of blocks that the index never had
	settled int                        // how many of these the user has dealt with

	measured  bool       // the search for truncated segments has ended
	truncated []*segment // what it has reported, until that is settled

	listed   eggs.Time // of the directory's last change, if a listing has seen that
	nextList time.Time
}

// missingSegment is a segment whose file is gone.
type missingSegment struct {
	live     int32 // records in the index
	reported bool
}

// add records that a segment is gone. That is a loss if the index has records in it.
func (l *LossDetector) add(number uint32, live int32) {
	if live > 0 {
		l.missing[number] = &missingSegment{live: live}
	}
}

// release notes that a record has left the index, if it was in a missing segment. After a crash the manifest may list a
// segment that was removed since: the replay of the erasures then leaves none of its records.
func (l *LossDetector) release(old entry) {
	if m := l.missing[old.segment]; m != nil && old.pages > 0 {
		if m.live--; m.live == 0 {
			delete(l.missing, old.segment)
		}
	}
}

// lose drops a segment whose file was deleted. Puts into it fail from now on, or go to a new one.
func (l *LossDetector) lose(g *segment) {
	s := l.store
	if !g.isIn(s) || s.loading != nil { // the loader may be using it
		return
	}
	l.add(g.number, g.live)
	s.wanted = s.wanted || g.live > 0
	s.drop(g)
}

// Check looks for segments whose files are gone or truncated, and reports those that have lost blocks. It must be
// called every few seconds, but not before the erasures are replayed.
func (l *LossDetector) Check() {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.loading != nil {
		return
	}
	if t := s.active; t != nil { // puts into a file that somebody has deleted would succeed
		var err error
		if s.unlocked(func() { _, err = s.dir.Stat(t.name()) }); errors.Is(err, eggs.NotExist) {
			l.lose(t.segment)
		} else if s.active == t {
			s.fail(err)
		}
	}
	if len(s.segments) > 0 || s.prepared {
		l.checkDirectory()
	}
	if s.loading == nil { // otherwise erasures may be waiting
		l.report()
		l.startMeasuring()
	}
}

// checkDirectory compares the segments with their directory, if that has changed.
func (l *LossDetector) checkDirectory() {
	s := l.store
	var changed eggs.Time
	s.unlocked(func() {
		info, _ := s.dir.Stat(segmentsDir)
		changed = info.Written
	})
	if changed != 0 && changed == l.listed || time.Now().Before(l.nextList) {
		return
	}
	settled, absent := time.Since(changed.Std()) >= settleTime, maps.Clone(s.segments)
	l.nextList = time.Now().Add(time.Duration(len(absent)/listedPerSecond) * time.Second)
	var err error
	s.unlocked(func() {
		err = s.dir.EachName(segmentsDir, func(name string) {
			if number, salt, ok := parseName(name); ok && absent[number] != nil && absent[number].salt == salt {
				delete(absent, number)
			}
		})
	})
	switch {
	case errors.Is(err, eggs.NotExist):
		s.prepared = false
	case err != nil:
		return
	}
	for _, g := range absent {
		l.lose(g)
	}
	if settled && s.loading == nil {
		l.listed = changed
	}
}

// report reports the missing segments that are new, in one event.
func (l *LossDetector) report() {
	var numbers []uint32
	blocks := 0
	for number, m := range l.missing {
		if !m.reported {
			numbers, blocks, m.reported = append(numbers, number), blocks+int(m.live), true
		}
	}
	if len(numbers) > 0 {
		l.store.report("error", "segment files are missing, and their blocks are lost (files: %d, blocks: %d, "+
			"first: %s/%08x-*)", len(numbers), blocks, segmentsDir, slices.Min(numbers))
	}
}

// Pending reports whether a loss is not settled yet.
func (l *LossDetector) Pending() bool {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	return len(l.missing) > 0 || len(l.truncated) > 0 || l.hidden > l.settled
}

// Reported returns nil if there is no reported loss to deal with. Otherwise the caller finds out which blocks the store
// lacks, and then calls settle. Until then, missing and truncated segments are reported again after each Open.
func (l *LossDetector) Reported() (settle func()) {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	reported, truncated, hidden := maps.Clone(l.missing), l.truncated, l.hidden
	maps.DeleteFunc(reported, func(_ uint32, m *missingSegment) bool { return !m.reported })
	if len(reported) == 0 && len(truncated) == 0 && hidden == l.settled {
		return nil
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.DeleteFunc(l.missing, func(number uint32, m *missingSegment) bool { return reported[number] == m })
		for _, g := range truncated {
			g.length = g.filePages
		}
		if len(truncated) > 0 { // all are reported at once
			l.truncated = nil
		}
		if l.settled = hidden; !s.closed {
			_ = s.prepare() // the next Open would miss the directory again
			s.dirty, s.wanted = true, true
			s.startTidy()
		}
	}
}
