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

// losses is the evidence that blocks are lost, until the caller has dealt with it.
type losses struct {
	missing map[uint32]*missingSegment // by number; the manifest goes on listing them
	hidden  int                        // counts losses of blocks that the index never had
	settled int                        // how many of these the caller has dealt with

	listed   eggs.Time // of the directory's last change, if a listing has seen that
	nextList time.Time
}

// missingSegment is a segment whose file is gone.
type missingSegment struct {
	live     int32 // records in the index
	reported bool
}

// noteMissing records that a segment is gone. That is a loss if the index has records in it.
func (s *Store) noteMissing(number uint32, live int32) {
	if live > 0 {
		s.missing[number] = &missingSegment{live: live}
	}
}

// releaseMissing notes that a record has left the index, if it was in a missing segment. After a crash the manifest may
// list a segment that was removed since: the replay of the erasures then leaves none of its records.
func (s *Store) releaseMissing(old entry) {
	if m := s.missing[old.segment]; m != nil && old.pages > 0 {
		if m.live--; m.live == 0 {
			delete(s.missing, old.segment)
		}
	}
}

// lose forgets a segment whose file was deleted. Puts into it fail from now on, or go to a new one.
func (s *Store) lose(g *segment) {
	if !s.has(g) || s.loading != nil { // the loader may be using it
		return
	}
	s.noteMissing(g.number, g.live)
	s.wanted = s.wanted || g.live > 0
	s.drop(g)
}

// has reports whether a segment has not been dropped.
func (s *Store) has(g *segment) bool { return s.segments[g.number] == g }

// CheckFiles looks for segments whose files are gone, and reports those with blocks. It must be called every few
// seconds, but not before the caller has repeated its erasures.
func (s *Store) CheckFiles() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.loading != nil {
		return
	}
	if t := s.active; t != nil { // puts into a file that somebody has deleted would succeed
		var err error
		if s.unlocked(func() { _, err = s.dir.Stat(t.name()) }); errors.Is(err, eggs.NotExist) {
			s.lose(t.segment)
		} else if s.active == t {
			s.fail(err)
		}
	}
	if len(s.segments) > 0 || s.prepared {
		s.checkDirectory()
	}
	s.reportMissing()
}

// checkDirectory compares the segments with their directory, if that has changed.
func (s *Store) checkDirectory() {
	var changed eggs.Time
	s.unlocked(func() {
		info, _ := s.dir.Stat(segmentsDir)
		changed = info.Written
	})
	if changed != 0 && changed == s.listed || time.Now().Before(s.nextList) {
		return
	}
	settled, absent := time.Since(changed.Std()) >= settleTime, maps.Clone(s.segments)
	s.nextList = time.Now().Add(time.Duration(len(absent)/listedPerSecond) * time.Second)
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
		s.lose(g)
	}
	if settled && s.loading == nil {
		s.listed = changed
	}
}

// reportMissing reports the missing segments that are new, in one event.
func (s *Store) reportMissing() {
	if s.loading != nil { // erasures may be waiting
		return
	}
	var numbers []uint32
	blocks := 0
	for number, m := range s.missing {
		if !m.reported {
			numbers, blocks, m.reported = append(numbers, number), blocks+int(m.live), true
		}
	}
	if len(numbers) > 0 {
		s.report("error", "segment files are missing, and their blocks are lost (files: %d, blocks: %d, first: %s/%08x-*)",
			len(numbers), blocks, segmentsDir, slices.Min(numbers))
	}
}

// HasLosses reports whether blocks are lost that the caller has not dealt with.
func (s *Store) HasLosses() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.missing) > 0 || s.hidden > s.settled
}

// Losses returns nil if there is no reported loss to deal with. Otherwise the caller finds out which blocks the store
// lacks, and then calls settle. Until then, missing segments are reported again after each Open.
func (s *Store) Losses() (settle func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	reported, hidden := maps.Clone(s.missing), s.hidden
	maps.DeleteFunc(reported, func(_ uint32, m *missingSegment) bool { return !m.reported })
	if len(reported) == 0 && hidden == s.settled {
		return nil
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.DeleteFunc(s.missing, func(number uint32, m *missingSegment) bool { return reported[number] == m })
		if s.settled = hidden; !s.closed {
			_ = s.prepare() // the next Open would miss the directory again
			s.dirty, s.wanted = true, true
			s.startTidy()
		}
	}
}
