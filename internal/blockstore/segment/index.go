package segment

import (
	"errors"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	// openCost is what opening a segment adds to a replay, in pages.
	openCost = 64
	// mergeFrom is the number of runs from which they are merged.
	mergeFrom = 4
	// smallMerge is the size in bytes up to which a merge may use the reserve.
	smallMerge = 1 << 20
)

// index maps keys to places. The newest entry of a key counts: that in mem, in frozen, or in the last run that has one.
type index struct {
	mem        map[uint64]entry
	frozen     map[uint64]entry // what a checkpoint is writing
	runs       []*run           // oldest first; replaced as a whole
	generation uint64           // changes with runs
	obsolete   []uint64         // runs that only the manifest may still need

	applied position // the records before it are in the index, or doomed
	unsaved int      // pages that a replay would read
	dirty   bool     // the manifest is out of date
	saved   uint32   // the first segment that the manifest lacks; the next Open could not notice its loss

	// incomplete means that a segment must be scanned again. Every erasure then leaves a tombstone, and none is
	// dropped, so that the scan does not bring an erased block back.
	incomplete bool
}

func closeRuns(runs []*run) {
	for _, r := range runs {
		r.file.Close()
	}
}

// replaceRuns replaces runs[from:to] with r, unless that is nil.
func (s *Store) replaceRuns(from, to int, r *run) {
	old, runs := s.runs[from:to], slices.Clone(s.runs[:from])
	if r != nil {
		runs = append(runs, r)
	}
	s.runs = append(runs, s.runs[to:]...)
	s.generation++
	for _, r := range old {
		s.obsolete = append(s.obsolete, r.ID)
	}
	s.unlocked(func() { closeRuns(old) })
}

func (s *Store) inMemory(key uint64) (entry, bool) {
	if e, ok := s.mem[key]; ok {
		return e, true
	}
	e, ok := s.frozen[key]
	return e, ok
}

// locate returns the entry that a key has when it returns. The entry has no pages if there is none.
func (s *Store) locate(key uint64) (e entry, err error) {
	for {
		if e, ok := s.inMemory(key); ok {
			return e, nil
		}
		runs, generation := s.runs, s.generation
		if !slices.ContainsFunc(runs, func(r *run) bool { return r.covers(key) }) {
			return entry{}, nil
		}
		s.unlocked(func() { e, err = search(s.options.Cache, runs, key) })
		if _, newer := s.inMemory(key); !newer && generation == s.generation {
			return e, err
		}
	}
}

// holder returns the segment of an entry. It is nil for a tombstone, and if the segment's file was lost.
func (s *Store) holder(e entry) *segment {
	if e.pages == 0 {
		return nil
	}
	return s.segments[e.segment]
}

// serves reports whether the record of an entry can be read.
func (s *Store) serves(e entry) bool {
	g := s.holder(e)
	return g != nil && !g.cutOff(e.place) && !s.postponed[e.key]
}

// replace makes e the entry of its key in place of old. It reports whether old had a record, which the caller dooms.
func (s *Store) replace(old, e entry) bool {
	s.mem[e.key], s.dirty = e, true
	if g := s.holder(e); g != nil {
		g.live++
		g.length = max(g.length, e.end())
		s.blocks.Add(1)
	}
	g := s.holder(old)
	if g != nil {
		g.live--
		s.blocks.Add(-1)
	}
	s.Losses.release(old)
	return g != nil
}

// query calls f, which reads the index, while that is complete. If f finds damage, it is called again after the repair.
func (s *Store) query(f func() error) error {
	for repaired := false; ; {
		if err := s.ready(); err != nil {
			return err
		}
		switch err := f(); {
		case s.loading != nil: // it began meanwhile
		case err == nil || repaired || !s.repair(err):
			return err
		default:
			repaired = true
		}
	}
}

// isDamage reports whether an error from reading the index calls for a new one.
func isDamage(err error) bool {
	return errors.Is(err, eggs.Corrupt) || errors.Is(err, eggs.NotExist) || disk.Unreadable(err)
}

func (s *Store) memLimit() int {
	if s.options.MemEntries > 0 {
		return s.options.MemEntries
	}
	return s.options.Cache.memShare()
}

// behind reports whether the memtable or the replay has reached n times the size that calls for a checkpoint.
func (s *Store) behind(n int) bool {
	return len(s.mem) >= n*s.memLimit() || s.unsaved >= n*s.options.SegmentBytes/pageSize
}

// Checkpoint makes all erasures so far durable. It fails with Kind Unavailable while the index is being rebuilt; after
// that error, NoSpace and Busy, a later call may succeed.
func (s *Store) Checkpoint() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.maintain(s.checkpoint)
}

// catchUp waits for a checkpoint if the one in the background does not keep up.
func (s *Store) catchUp() error {
	if !s.behind(overrun) {
		return nil
	}
	return s.maintain(func() error {
		if !s.behind(overrun) {
			return nil
		}
		return s.checkpoint()
	})
}

// maintain calls f while no other maintenance runs.
func (s *Store) maintain(f func() error) error {
	for s.maintaining && s.loading == nil {
		s.changed.Wait()
	}
	switch {
	case s.loading != nil:
		return s.errLoading()
	case s.closed:
		return errClosed
	case s.broken != nil:
		return s.broken
	}
	s.maintaining = true
	defer s.changed.Broadcast()
	defer func() { s.maintaining = false }()
	return f()
}

// checkpoint writes the memtable and the manifest. The caller is maintaining.
func (s *Store) checkpoint() error {
	if s.wanted = false; !s.dirty {
		return nil
	}
	m := &manifest{Next: s.next, Applied: s.applied}
	for _, g := range s.segments {
		info := segmentInfo{Number: g.number, Live: uint16(g.live)}
		if g.rescan {
			info.Rescan = 1 + uint16(g.failures)
		}
		m.segments = append(m.segments, info)
	}
	for number, lost := range s.Losses.missing {
		// If the file is put back, it may have records that were never loaded.
		m.segments = append(m.segments, segmentInfo{Number: number, Live: uint16(lost.live), Rescan: 1})
	}
	unsaved := s.unsaved
	s.frozen, s.mem, s.unsaved, s.dirty = s.mem, map[uint64]entry{}, 0, false
	err := s.syncGarbage()
	if err == nil {
		err = s.flush(len(m.segments) == 0)
	}
	if s.frozen != nil { // it was not written
		maps.Copy(s.frozen, s.mem)
		s.mem, s.frozen = s.frozen, nil
	}
	if err == nil {
		err = s.writeManifest(m)
	}
	if err != nil {
		s.unsaved, s.dirty = s.unsaved+unsaved, true
		return err
	}
	s.saved = m.Next
	s.startMerge()
	return nil
}

// flush turns the frozen memtable into a run. If there were no segments when it was frozen, all entries are void.
func (s *Store) flush(void bool) error {
	var r *run
	frozen, oldest := s.frozen, len(s.runs) == 0 && !s.incomplete
	err := s.io(func() (err error) {
		if _, err = s.dir.Stat(indexDir); errors.Is(err, eggs.NotExist) {
			err = s.dir.Mkdir(indexDir)
		}
		if err != nil || void || len(frozen) == 0 {
			return err
		}
		w := newRunWriter(s.dir)
		for _, e := range sorted(above(frozen, 0)) {
			if e.pages > 0 || !oldest {
				w.add(e)
			}
		}
		r, err = w.finish()
		return err
	})
	if err != nil {
		return err
	}
	from := len(s.runs)
	if void {
		from = 0
	}
	s.frozen = nil
	s.replaceRuns(from, len(s.runs), r)
	return nil
}

// writeManifest adds the present runs to m and writes it. Then it removes the runs that it has made unnecessary.
func (s *Store) writeManifest(m *manifest) error {
	for _, r := range s.runs {
		m.runs = append(m.runs, r.runInfo)
	}
	obsolete := slices.Clone(s.obsolete)
	lengths := encodeLengths(s.segments)
	err := s.io(func() error {
		if err := s.dir.WriteFile(lengthsName, lengths); err != nil { // also syncs the names of the runs
			return err
		}
		if err := m.write(s.dir); err != nil {
			return err
		}
		for _, id := range obsolete {
			_ = s.dir.Remove(runName(id)) // otherwise the next Open does
		}
		return nil
	})
	if err == nil {
		s.obsolete = s.obsolete[len(obsolete):]
	}
	return err
}

// mergeStart returns the first of the newest runs that are worth merging. Each older run is more than twice as large as
// all newer ones, so that there are few. All are merged when most entries are void.
func (s *Store) mergeStart() (from int, ok bool) {
	var all, newer uint64
	from = len(s.runs)
	for i, r := range slices.Backward(s.runs) {
		if all += r.Entries; from == i+1 && (newer == 0 || r.Entries <= 2*newer) {
			from, newer = i, all
		}
	}
	if all > 2*uint64(max(s.blocks.Load(), 0))+uint64(s.memLimit()) && !s.incomplete {
		return 0, len(s.runs) > 1
	}
	return from, len(s.runs) >= mergeFrom && from < len(s.runs)-1
}

// startMerge merges runs in the background, beside checkpoints: a large merge takes minutes.
func (s *Store) startMerge() {
	from, ok := s.mergeStart()
	if !ok || s.merging || s.closed {
		return
	}
	s.merging = true
	inputs, loading := s.runs[from:], s.loading
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		defer s.changed.Broadcast()
		merged := s.merge(from, inputs, loading)
		if s.merging = false; merged {
			s.startMerge()
		}
	}()
}

// merge replaces the runs from position from on, which were inputs when it was started, with one. The next checkpoint
// records that. It gives way to Close, and to a rebuild other than loading.
func (s *Store) merge(from int, inputs []*run, loading chan struct{}) bool {
	current := func() bool {
		return !s.closed && (s.loading == nil || s.loading == loading) &&
			from+len(inputs) <= len(s.runs) && s.runs[from] == inputs[0]
	}
	var r *run
	var complete bool
	var readErr error
	oldest := from == 0 && !s.incomplete
	err := s.io(func() (err error) {
		if !s.fits(inputs) {
			return nil
		}
		w := newRunWriter(s.dir)
		if errors.Is(w.err, eggs.NotExist) { // the index was deleted
			readErr = w.err
			return nil
		}
		if complete, readErr = s.copyMerged(w, inputs, oldest, current); !complete {
			w.run.discard()
			return w.err
		}
		r, err = w.finish()
		return err
	})
	switch {
	case !current():
		if r != nil {
			s.unlocked(r.discard)
		}
	case readErr != nil:
		s.repair(readErr)
	case complete && err == nil: // otherwise the next checkpoint tries again
		s.dirty = true
		s.replaceRuns(from, from+len(inputs), r)
		return true
	}
	return false
}

// fits reports whether there is space for a copy of runs. It is called without mu.
func (s *Store) fits(runs []*run) bool {
	var size int64
	for _, r := range runs {
		size += int64(r.Pages) * pageSize
	}
	return size <= smallMerge || size <= s.spare()
}

// copyMerged adds the entries of runs to w, without tombstones if there is no older run. It is called without mu, and
// takes it for current.
func (s *Store) copyMerged(w *runWriter, runs []*run, oldest bool, current func() bool) (complete bool, err error) {
	var cursors []cursor
	for _, r := range runs {
		cursors = append(cursors, cursor{run: r})
	}
	complete, n := true, 0
	err = mergeCursors(cursors, func(e entry) bool {
		if n++; n%(64*fanout) == 0 {
			s.mu.Lock()
			complete = current()
			s.mu.Unlock()
		}
		complete = complete && (e.pages == 0 && oldest || w.add(e))
		return complete
	})
	return complete && err == nil, err
}
