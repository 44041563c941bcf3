package segment

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"

	"eggsfs/eggs"
)

// maxPostponed is how many erasures wait for the index, in about 64 MB. More are refused with Kind Busy.
const maxPostponed = 1 << 21

// garbage is the space that is being freed.
type garbage struct {
	doomed   map[place]uint64    // records that are yet to be punched, with their keys if they were erased
	punched  map[uint32]bool     // segments with holes that are not synced
	empty    map[uint32]*segment // segments that are to be removed
	unlinked bool                // the removal of a segment is not synced
}

// Erase removes a block, if it is there, after the puts of it that are enqueued. The caller enqueues no more of them.
// The erasure is durable after Checkpoint.
func (s *Store) Erase(id eggs.BlockID) error { return s.erase(id, s.options.MaxPostponed) }

// Replay is Erase for the caller's journal after Open. It is not refused, however many erasures wait for the index.
func (s *Store) Replay(id eggs.BlockID) error { return s.erase(id, math.MaxInt) }

// erase takes mu.
func (s *Store) erase(id eggs.BlockID, limit int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for slices.ContainsFunc(s.queue, func(p *Put) bool { return p.header.block == id }) {
		s.changed.Wait()
	}
	if !s.stalled {
		_ = s.catchUp() // a full disk must erase, too
	}
	key := keyOf(id)
	var e entry
	var err error
	if s.loading == nil && s.unusable == nil {
		if e, err = s.locate(key); err != nil && !s.repair(err) && s.broken == nil {
			return err
		}
	}
	switch {
	case s.closed:
		return errClosed
	case s.loading == nil && s.unusable == nil && err == nil:
		s.remove(key, e)
		s.startTidy()
	case len(s.postponed) >= limit:
		return eggs.E("segment.Erase", eggs.Busy, fmt.Sprintf("%d erasures wait for the index", len(s.postponed)))
	default:
		s.postponed[key] = true
	}
	return nil
}

// remove erases the block whose present entry is e.
func (s *Store) remove(key uint64, e entry) {
	if (e.pages > 0 || s.incomplete) && s.replace(e, entry{key: key}) {
		_ = s.reclaim(s.doom(e.place, key)) // otherwise the next checkpoint does, or fails
	}
}

// doom notes that a record which is not in the index must be punched, and returns its place.
func (s *Store) doom(p place, erased uint64) place {
	if _, known := s.doomed[p]; !known {
		s.segments[p.segment].doomed++
	}
	s.doomed[p] = erased
	s.dooms.Add(1)
	return p
}

// reclaim punches a record, if it is still doomed.
func (s *Store) reclaim(p place) error {
	g := s.segments[p.segment]
	if _, doomed := s.doomed[p]; doomed && g != nil {
		if err := s.io(func() error { return s.punch(g, p.offset(), p.bytes()) }); err != nil {
			return err
		}
		s.punched[p.segment] = true
	}
	if _, doomed := s.doomed[p]; doomed {
		delete(s.doomed, p)
		if g := s.segments[p.segment]; g != nil {
			g.doomed--
			s.noteEmpty(g)
		}
	}
	return nil
}

// change calls f with a new descriptor of a segment, unless its file is gone. A sync must not use the descriptor of the
// puts: it would take the report of their failed write from them. It is called without mu.
func (s *Store) change(g *segment, f func(*os.File) error) error {
	file, err := s.dir.OpenFile(g.name(), os.O_RDWR)
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	return f(file)
}

// punch frees a range. If the disk was copied to a file system that can't, it clears the first page, so that no record
// is found there; the space then comes back with the whole segment. It is called without mu.
func (s *Store) punch(g *segment, off, n int64) error {
	return s.change(g, func(file *os.File) error {
		err := s.dir.Punch(file, off, n)
		if errors.Is(err, errors.ErrUnsupported) {
			return s.dir.WriteAt(file, make([]byte, pageSize), off)
		}
		return err
	})
}

// syncGarbage punches what is doomed now, and makes all holes and removals durable.
func (s *Store) syncGarbage() (err error) {
	for _, p := range slices.Collect(maps.Keys(s.doomed)) {
		if failed := s.reclaim(p); failed != nil {
			err = failed // the others may free the space that this one needs
		}
	}
	if err != nil {
		return err
	}
	for _, number := range slices.Sorted(maps.Keys(s.punched)) {
		delete(s.punched, number)
		if g := s.segments[number]; g != nil {
			if err := s.io(func() error { return s.change(g, s.dir.Datasync) }); err != nil {
				s.punched[number] = true
				return err
			}
		}
	}
	if s.unlinked {
		err = s.io(func() error { return s.dir.SyncDir(segmentsDir) })
		s.unlinked = err != nil
	}
	return err
}

func (s *Store) isActive(g *segment) bool { return s.active != nil && s.active.segment == g }

func (s *Store) isEmpty(g *segment) bool {
	return g.live == 0 && g.doomed == 0 && !g.rescan && !s.isActive(g) && g.isIn(s)
}

// noteEmpty has a segment removed if nothing is left in it.
func (s *Store) noteEmpty(g *segment) {
	if s.isEmpty(g) {
		s.empty[g.number] = g
	}
}

// removeEmpty removes one of the empty segments. The caller is maintaining. The count of its records alone does not
// decide that: an error in it would lose data.
func (s *Store) removeEmpty() error {
	var g *segment
	for _, g = range s.empty {
		break
	}
	if g == nil {
		return nil
	}
	if !s.isEmpty(g) { // it was being loaded
		delete(s.empty, g.number)
		return nil
	}
	var kept, unread bool
	err := s.io(func() error {
		return s.change(g, func(file *os.File) error {
			c := s.scanner(g, file)
			_, err := c.scan(0, func(r found) { kept = kept || r.intact })
			if unread = c.unreadable > 0; err != nil || kept || unread {
				return err
			}
			return s.dir.Remove(g.name())
		})
	})
	if err != nil {
		return err
	}
	delete(s.empty, g.number)
	if s.dirty = true; kept {
		g.rescan, s.incomplete, s.wanted = true, true, true
		s.report("error", "%s has blocks that the index lacks; the next start adds them", g.name())
		return nil
	}
	if unread { // its erased records take no space, and the next start tries again
		return nil
	}
	s.unlinked = true
	s.drop(g)
	return nil
}

// drop forgets a segment whose file is gone.
func (s *Store) drop(g *segment) {
	if !g.isIn(s) {
		return
	}
	delete(s.segments, g.number)
	s.blocks.Add(-int64(g.live))
	s.dirty = true
	s.unlocked(func() { s.options.Cache.forget(g) })
}

// startTidy removes empty segments and writes checkpoints in the background.
func (s *Store) startTidy() {
	due := func() bool {
		return (len(s.empty) > 0 || s.wanted || s.dirty && s.behind(1)) &&
			!s.stalled && !s.closed && s.loading == nil && s.broken == nil
	}
	if s.tidying || !due() {
		return
	}
	s.tidying = true
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for due() {
			task := s.checkpoint
			if len(s.empty) > 0 {
				task = s.removeEmpty
			}
			s.stalled = s.maintain(task) != nil
		}
		s.tidying = false
		s.changed.Broadcast()
	}()
}

// Tick must be called every few seconds. It repeats what has failed for lack of space. If there was no put since the
// last call, it frees an empty active segment and the parts of the index that are obsolete, and adds new segments to
// the manifest.
func (s *Store) Tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.loading != nil || s.broken != nil {
		return
	}
	idle := !s.used && len(s.queue) == 0
	s.used, s.stalled = false, false
	s.wanted = s.wanted || len(s.doomed) > 0 || idle && (len(s.obsolete) > 0 || len(s.segments) == 0 && len(s.runs) > 0)
	s.wanted = s.wanted || idle && s.next > s.saved
	if t := s.active; t != nil && idle && (t.live == 0 || !t.segment.isIn(s)) {
		s.retire(false)
	}
	s.startTidy()
}
