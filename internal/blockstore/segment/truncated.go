package segment

import (
	"errors"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// cutOff reports whether the segment's file is known to end before a record does.
func (g *segment) cutOff(p place) bool { return g.measured && p.end() > g.filePages }

// startMeasuring looks for truncated segments, once after Open. It works in the background, because a full hard disk
// has 80,000 segments.
func (l *LossDetector) startMeasuring() {
	s := l.store
	if l.measured || s.measuring || s.closed {
		return
	}
	s.measuring = true
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		err := s.query(l.findTruncated)
		l.measured = !errors.Is(err, eggs.Unavailable) && !disk.IsShortage(err) // otherwise the next Check tries again
		if err != nil && l.measured {
			s.report("error", "segment files could not be checked for truncation: %v", err)
		}
		s.measuring = false
		s.changed.Broadcast()
	}()
}

// findTruncated reports the segments that have lost records. Only the index decides that: a file that is shorter than
// expected may have lost just its footer, or erased records.
func (l *LossDetector) findTruncated() error {
	s := l.store
	resets := s.resets
	short, err := s.measureSegments()
	if err != nil || len(short) == 0 {
		return err
	}
	lost, err := s.countCutOff()
	if err != nil {
		return err
	}
	if s.loading != nil || s.resets != resets {
		return s.errLoading() // the count may be of another index
	}
	blocks := 0
	for _, g := range slices.DeleteFunc(short, func(g *segment) bool { return !g.isIn(s) }) {
		if lost[g] == 0 {
			g.length = g.filePages
			s.dirty, s.wanted = true, true
			continue
		}
		l.truncated = append(l.truncated, g)
		blocks += lost[g]
	}
	if blocks > 0 {
		s.report("error", "segment files are truncated, and the blocks beyond their ends are lost (files: %d, "+
			"blocks: %d, first: %s)", len(l.truncated), blocks, l.truncated[0].name())
	}
	return nil
}

// measureSegments notes the sizes of the segments that get no more records, and returns those that are shorter than
// expected.
func (s *Store) measureSegments() (short []*segment, err error) {
	for _, number := range slices.Sorted(maps.Keys(s.segments)) { // their inodes mostly lie in this order
		if s.closed {
			return nil, errClosed
		}
		g := s.segments[number]
		if g == nil || s.isActive(g) {
			continue
		}
		var info disk.FileInfo
		s.unlocked(func() { info, err = s.dir.Stat(g.name()) })
		if disk.IsShortage(err) {
			return nil, err
		}
		if err != nil { // checkDirectory finds a missing file, and the scrub an unreadable one
			continue
		}
		g.filePages, g.measured = uint32(min(info.Size/pageSize, maxPages)), true
		if g.filePages < g.length {
			short = append(short, g)
		} else {
			g.length = g.filePages // a truncated file may have been restored
		}
	}
	return short, nil
}

// countCutOff reads the whole index, and counts the records of each segment that are cut off.
func (s *Store) countCutOff() (map[*segment]int, error) {
	lost := map[*segment]int{}
	err := s.walk(0, func(e entry) bool {
		if g := s.holder(e); g != nil && g.cutOff(e.place) {
			lost[g]++
		}
		return !s.closed
	})
	if s.closed {
		return nil, errClosed
	}
	return lost, err
}
