package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	// quickLoad is up to how many segments Open waits for. With more, the other disks of the node would wait for long.
	quickLoad = 32
	// loadFactor says how much larger the memtable is during a rebuild, which would otherwise mostly wait for syncs.
	loadFactor = 4
	// maxUnflushed bounds the memtable of a rebuild on a disk that is full or read-only, to about 256 MiB.
	maxUnflushed = 4 << 20
	// maxFailures is at how many starts in a row a page must be unreadable to count as lost.
	maxFailures = 3
	// retryPause is the least time between attempts to load while something is short. Close waits for it.
	retryPause = 100 * time.Millisecond
	// retryFactor is how many times longer than an attempt the pause is: a checkpoint that fails can take a second.
	retryFactor = 10
	// maxRetryPause bounds the pause after an attempt that was stalled, so that loading resumes after a shortage.
	maxRetryPause = 10 * time.Second
	// retryReport is how often the shortage is reported.
	retryReport = time.Minute
)

// start reads the manifest, and loads the segments that it does not cover.
func (s *Store) start() error {
	err := s.listSegments()
	if err != nil {
		return err
	}
	if len(s.segments) > 0 {
		_ = s.prepare() // the identity may have been restored from a copy; a read-only disk is still served
	}
	if err = s.readIndex(); isDamage(err) {
		err = s.discardIndex(err)
	}
	if err != nil {
		return err
	}
	s.loading = make(chan struct{})
	loading, quick := s.loading, len(s.unloaded()) <= quickLoad
	s.maintaining = true
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.finishLoading(s.load())
	}()
	if quick {
		s.unlocked(func() { <-loading })
	} else {
		s.report("info", "small blocks are unavailable until %d segments are indexed", len(s.unloaded()))
	}
	return s.unusable
}

// names lists and syncs a directory, which may be missing.
func (s *Store) names(dir string) (names []string, err error) {
	err = s.retry(func() (err error) {
		if s.unlocked(func() { names, err = s.dir.Names(dir) }); err != nil {
			return err
		}
		// What a killed process has changed may not be durable. A disk that has failed is still read.
		if err := s.io(func() error { return s.dir.SyncDir(dir) }); disk.IsShortage(err) {
			return err
		}
		return nil
	})
	if errors.Is(err, eggs.NotExist) {
		return nil, nil
	}
	return names, err
}

// retry repeats a step of loading while space, memory or descriptors are short, since a load that fails leaves the
// store unusable. Before loading has begun, Open fails instead.
func (s *Store) retry(step func() error) error {
	var reported time.Time
	for {
		began := time.Now()
		err := step()
		if !disk.IsShortage(err) || s.loading == nil {
			return err
		}
		if time.Since(reported) >= retryReport {
			reported = time.Now()
			s.report("error", "small blocks are unavailable until loading can continue: %v", err)
			s.releaseOpen()
		}
		for left := min(retryFactor*time.Since(began), maxRetryPause); left >= 0 && !s.closed; left -= retryPause {
			s.unlocked(func() { time.Sleep(retryPause) })
		}
		if s.closed {
			return errClosed
		}
	}
}

// releaseOpen lets Open return although loading continues.
func (s *Store) releaseOpen() {
	close(s.loading)
	s.loading = make(chan struct{})
}

func (s *Store) listSegments() error {
	names, err := s.names(segmentsDir)
	for _, name := range names {
		number, salt, ok := parseName(name)
		if !ok {
			continue
		}
		if twin := s.segments[number]; twin != nil {
			return &eggs.Error{
				Op: "segment.Open", Name: s.dir.Path(), Kind: eggs.Conflict,
				Err: fmt.Errorf("%s and %s/%s have the same number: give one a higher number than all others",
					twin.name(), segmentsDir, name),
			}
		}
		s.segments[number], s.next = &segment{number: number, salt: salt}, max(s.next, number+1)
	}
	return err
}

// readIndex opens the last checkpoint.
func (s *Store) readIndex() (err error) {
	var m *manifest
	var runs []*run
	var ends []position
	s.unlocked(func() {
		if m, err = readManifest(s.dir); err != nil {
			return
		}
		ends = readLengths(s.dir)
		for _, info := range m.runs {
			r := &run{runInfo: info, dir: s.dir}
			if r.file, err = s.dir.OpenFile(runName(r.ID), os.O_RDONLY); err != nil {
				return
			}
			runs = append(runs, r)
		}
	})
	s.runs = runs
	if m != nil { // also if a run is damaged
		s.next = max(s.next, m.Next)
		for _, info := range m.segments {
			if s.segments[info.Number] == nil {
				s.Losses.add(info.Number, int32(info.Live))
			}
		}
	}
	if m == nil && errors.Is(err, eggs.NotExist) { // there was no checkpoint yet, or the index was deleted
		return s.sweepIndex()
	}
	if err != nil {
		return err
	}
	s.saved, s.applied = m.Next, m.Applied
	unknown := maps.Clone(s.segments)
	for _, info := range m.segments {
		delete(unknown, info.Number)
		if g := s.segments[info.Number]; g != nil {
			g.live, g.rescan = int32(info.Live), info.Rescan != 0
			g.length = unknownLength
			g.failures = uint8(min(max(info.Rescan, 1)-1, maxFailures))
			s.incomplete = s.incomplete || g.rescan
			s.blocks.Add(int64(g.live))
		} else {
			s.dirty = true
		}
	}
	for _, g := range unknown {
		if g.number <= s.applied.Segment { // somebody has put it back
			return eggs.E("segment.Index", eggs.Corrupt, "it lacks "+g.name())
		}
	}
	for _, end := range ends {
		if g := s.segments[end.Segment]; g != nil {
			g.length = end.Page
		}
	}
	return s.sweepIndex(manifestName, lengthsName)
}

// sweepIndex removes the files of the index, other than those of its runs and those to keep.
func (s *Store) sweepIndex(keep ...string) error {
	for _, r := range s.runs {
		keep = append(keep, runName(r.ID))
	}
	names, err := s.names(indexDir)
	slices.Sort(names) // the manifest comes before its runs
	for _, name := range names {
		if name = indexDir + "/" + name; !slices.Contains(keep, name) {
			_ = s.io(func() error { return s.dir.Remove(name) })
		}
	}
	return err
}

// discardIndex forgets the index, so that all segments are loaded.
func (s *Store) discardIndex(cause error) error {
	s.report("error", "rebuilding the index of small blocks: %v", cause)
	for s.merging {
		s.changed.Wait()
	}
	var surplus []place // of failed and repeated puts
	for p, key := range s.doomed {
		if key != 0 {
			s.postponed[key] = true
		} else {
			surplus = append(surplus, p)
		}
	}
	known := s.segments
	s.reset()
	if err := s.sweepIndex(); err != nil {
		return err
	}
	if _, err := s.names(indexDir); err != nil { // syncs the removals
		return err
	}
	s.dirty = true
	err := s.listSegments()
	for number, g := range known {
		if err == nil && s.segments[number] == nil {
			s.Losses.add(number, g.live)
		}
	}
	for number := range s.segments { // it may have been put back
		delete(s.Losses.missing, number)
	}
	for _, p := range surplus {
		if s.segments[p.segment] != nil {
			s.doom(p, 0)
		}
	}
	return err
}

// repair starts to rebuild the index if err, from reading it, calls for that. It reports whether the index is loading.
func (s *Store) repair(cause error) bool {
	if s.loading != nil {
		return true
	}
	if !isDamage(cause) || s.broken != nil || s.closed {
		return false
	}
	s.loading = make(chan struct{})
	s.changed.Broadcast()
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for s.maintaining || len(s.queue) > 0 {
			s.changed.Wait()
		}
		s.maintaining = true
		// If the whole disk fails, the old index is better than what a rebuild would find.
		if err := s.retry(func() error { return s.io(s.probe) }); err == errClosed {
			s.finishLoading(err)
			return
		} else if err != nil {
			s.fail(&eggs.Error{Kind: eggs.IO, Err: cause})
			s.finishLoading(nil) // postponed erasures stay hidden, and no checkpoint lets the caller forget them
			return
		}
		s.retire(true)
		err := s.discardIndex(cause)
		if err == nil {
			err = s.load()
		}
		s.finishLoading(err)
	}()
	return true
}

// probe fails if the disk can't sync, or can't read the manifest either. It is called without mu.
func (s *Store) probe() error {
	if err := s.dir.SyncDir(segmentsDir); err != nil {
		return err
	}
	file, err := s.dir.OpenFile(manifestName, os.O_RDONLY)
	if err == nil {
		defer file.Close()
		s.dir.Uncache(file)
		_, err = s.dir.ReadAt(file, make([]byte, 1), 0)
	}
	if disk.Unreadable(err) {
		return err
	}
	return nil
}

func (s *Store) finishLoading(err error) {
	if err != nil {
		s.unusable = &eggs.Error{Op: "segment.Load", Name: s.dir.Path(), Kind: eggs.IO, Err: err}
		if s.closed {
			s.broken = errClosed
		}
		s.fail(s.unusable)
	}
	close(s.loading)
	s.loading, s.maintaining, s.stalled = nil, false, false
	s.changed.Broadcast()
	s.incomplete = false
	for _, g := range s.segments {
		s.incomplete = s.incomplete || g.rescan
		s.noteEmpty(g)
	}
	s.startTidy()
}

// unloaded returns the segments that may have records which the index lacks, in order.
func (s *Store) unloaded() (todo []*segment) {
	for _, g := range s.segments {
		if g.rescan || g.number > s.applied.Segment || g.number == s.applied.Segment && s.applied.Page < maxPages {
			todo = append(todo, g)
		}
	}
	slices.SortFunc(todo, func(a, b *segment) int { return cmp.Compare(a.number, b.number) })
	return todo
}

// load completes the index. If it meets damage there, it starts over once.
func (s *Store) load() error {
	err := s.loadSegments()
	if err != nil && isDamage(err) {
		s.releaseOpen()
		if err = s.discardIndex(err); err == nil {
			err = s.loadSegments()
		}
	}
	return err
}

func (s *Store) loadSegments() error {
	for _, g := range s.unloaded() {
		if s.closed {
			return errClosed
		}
		if err := s.loadSegment(g); err != nil {
			return err
		}
		if len(s.mem) >= loadFactor*s.memLimit() {
			if err := s.checkpoint(); err != nil && len(s.mem) > maxUnflushed {
				if err := s.retry(s.checkpoint); err != nil {
					return err
				}
			}
		}
	}
	return s.erasePostponed()
}

// erasePostponed applies the erasures that came meanwhile.
func (s *Store) erasePostponed() error {
	for len(s.postponed) > 0 {
		for i, key := range slices.Sorted(maps.Keys(s.postponed)) {
			if s.closed {
				return errClosed
			}
			e, err := s.locate(key)
			if err != nil {
				return err
			}
			s.remove(key, e)
			delete(s.postponed, key)
			if (i+1)%(loadFactor*s.memLimit()) == 0 {
				_ = s.checkpoint() // a full disk must erase, too
			}
		}
	}
	s.postponed = map[uint64]bool{} // frees its memory
	return nil
}

// loadSegment adds the records of a segment that the index lacks.
func (s *Store) loadSegment(g *segment) (err error) {
	from := 0
	if g.number == s.applied.Segment && !g.rescan {
		from = int(s.applied.Page)
	}
	// Neither a record nor a hole that a killed process has left may be relied on before it is durable.
	sync := func() error { return s.change(g, s.dir.Datasync) }
	// A repeated sync may skip the pages that found no space, but readSegment asks the disk. Other errors break the
	// store, which is still read.
	if err := s.retry(func() error { return s.io(sync) }); err == errClosed {
		return err
	}
	var entries []entry
	var incomplete bool
	var hidden []int
	err = s.retry(func() (err error) {
		s.unlocked(func() { entries, incomplete, hidden, err = s.readSegment(g, from) })
		return err
	})
	if err != nil {
		return err
	}
	again := g.rescan
	s.noteScan(g, incomplete, hidden)
	for _, e := range entries {
		if err := s.adopt(e, again); err != nil {
			return err
		}
		s.unsaved += int(e.pages)
	}
	if g.number >= s.applied.Segment {
		s.applied = position{g.number, maxPages}
	}
	s.unsaved, s.dirty = s.unsaved+openCost, true
	return nil
}

// noteScan decides whether a segment is scanned again. That costs a tombstone for every erasure on the disk, so pages
// that stay unreadable are punched in the end. Their blocks are restored as any that are missing.
func (s *Store) noteScan(g *segment, incomplete bool, hidden []int) {
	s.wanted = s.wanted || g.rescan || incomplete // the manifest counts the failures
	if g.rescan = incomplete; !incomplete {
		g.failures = 0
		return
	}
	g.failures = min(g.failures+1, maxFailures)
	s.Losses.hidden++
	if g.failures == maxFailures && len(hidden) > 0 {
		var err error
		for _, page := range hidden {
			err = errors.Join(err, s.io(func() error { return s.punch(g, offsetOf(page), pageSize) }))
		}
		if s.punched[g.number] = true; err == nil {
			g.rescan, g.failures = false, 0
			s.report("error", "%d pages of %s stay unreadable; blocks that began there are lost", len(hidden), g.name())
			return
		}
	}
	s.incomplete = true
	s.report("error", "parts of %s cannot be read; blocks may be missing, and the next start tries again", g.name())
}

// readSegment returns the records of a segment from a page on, and whether unreadable pages may hide more. hidden
// is as in scanner. It is called without mu.
func (s *Store) readSegment(g *segment, from int) (entries []entry, incomplete bool, hidden []int, err error) {
	file, err := s.dir.OpenFile(g.name(), os.O_RDONLY)
	if isDamage(err) {
		return nil, true, nil, nil
	}
	if err != nil {
		return nil, false, nil, err
	}
	defer file.Close()
	s.dir.Uncache(file) // after a failed sync, the page cache has what the disk has not
	c := s.scanner(g, file)
	if entries, ok := c.footer(from); ok {
		return entries, false, nil, nil
	}
	incomplete, err = c.scan(from, func(r found) { entries = append(entries, r.entry) })
	return entries, incomplete, c.hidden, err
}

// adopt adds a record that was found. Of two records of a block, one is punched only if it is damaged or the other one
// is intact.
// again means that an earlier start may have missed the record, so that its block may have been erased since.
func (s *Store) adopt(e entry, again bool) error {
	if _, doomed := s.doomed[e.place]; doomed {
		return nil
	}
	old, err := s.locate(e.key)
	if err != nil || old.place == e.place {
		return err
	}
	if again && old == (entry{key: e.key}) {
		_ = s.reclaim(s.doom(e.place, e.key)) // otherwise the next checkpoint does
		return nil
	}
	if s.holder(old) == nil {
		s.replace(old, e)
		return nil
	}
	winner, loser := e, old
	if e.before(old.place) {
		winner, loser = old, e
	}
	var unread error
	if intact, _ := s.intact(winner); !intact {
		if intact, unread = s.intact(loser); intact {
			winner, loser = loser, winner
		}
	}
	s.replace(old, winner)
	if unread != nil { // it may be the only good record, and must not outlive an erasure of its block
		s.segments[loser.segment].rescan, s.incomplete = true, true
		return nil
	}
	_ = s.reclaim(s.doom(loser.place, 0)) // otherwise the next checkpoint does
	return nil
}

// intact reports whether the disk has the whole record of an entry. It fails if it can't tell.
func (s *Store) intact(e entry) (ok bool, err error) {
	g := s.holder(e)
	s.unlocked(func() {
		record := make([]byte, MaxRecord)[:e.bytes()] // large, and so aligned
		if err = s.readFresh(g, record, e.offset()); err == nil {
			h, valid := parseHeader(record, g.salt, int(e.page))
			ok = valid && h.block == idOf(e.key) && h.disk == s.dir.Identity().Disk && dataIntact(record)
		}
	})
	if err == io.EOF {
		return false, nil
	}
	return ok, err
}
