package segment

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// maxBatch is how many records share a write, which takes 1024 buffers at most.
const maxBatch = 512

// appender is the state of the puts.
type appender struct {
	queue    []*Put // in order; the first one writes a batch, which stays here until it is in the index
	active   *tail  // nil before the first put
	used     bool   // there was a put since the last Tick
	probed   bool   // canPunch is known
	canPunch bool
	prepared bool // identity and directory are durable
}

// tail is the segment that is appended to.
type tail struct {
	*segment
	file    *os.File
	direct  bool
	end     int // first page after the records
	entries []entry
	bufs    [][]byte
}

// Put is a put that has been enqueued.
type Put struct {
	store  *Store
	header header
	record []byte
	wake   chan struct{} // closed when it is done, or first in the queue
	done   bool
	err    error
}

func (p *Put) pages() int { return len(p.record) / pageSize }

// Accepts reports whether the store takes blocks, which requires a file system on which a hole frees its space. It must
// be asked before each Enqueue, and waits if the index lags behind.
func (s *Store) Accepts() (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return false, err
	}
	if !s.probed {
		var can bool
		err := s.io(func() (err error) {
			if s.dir.Overwrites() {
				can, err = s.dir.CanPunch()
			}
			return err
		})
		if err != nil {
			return false, err
		}
		if !can && !s.probed {
			s.report("info", "its file system is copy-on-write or cannot punch holes, so small blocks get a file each")
		}
		s.probed, s.canPunch = true, can
	}
	return s.canPunch, s.catchUp()
}

// Enqueue begins a put without waiting, and Wait must follow. The record is HeaderBytes that Enqueue overwrites, and
// then the data, which the caller has verified against table and crc. It should be page-aligned.
func (s *Store) Enqueue(id eggs.BlockID, crc uint32, label [16]byte, table, record []byte) *Put {
	size := uint32(len(record) - HeaderBytes)
	p := &Put{store: s, record: record, header: header{
		block: id, disk: s.dir.Identity().Disk, written: eggs.TimeOf(time.Now()), size: size, crc: crc, label: label,
	}}
	if id == 0 || !validSize(size) || len(table) != int(size)/pageSize*crcBytes {
		p.done, p.err = true, eggs.E("segment.Enqueue", eggs.Invalid, "not a small block")
		return p
	}
	clear(record[tableAt+copy(record[tableAt:], table) : HeaderBytes])
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) > 0 {
		p.wake = make(chan struct{})
	}
	s.queue, s.used = append(s.queue, p), true
	return p
}

// Wait returns nil when the block is durable. It replaces an earlier record of the block.
func (p *Put) Wait() error {
	if p.wake != nil {
		<-p.wake
	}
	if !p.done {
		p.store.lead()
	}
	return p.err
}

// lead writes a batch, and wakes its puts and the leader of the next one. It takes mu.
func (s *Store) lead() {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 1
	if s.queue[0].err = s.makeRoom(s.queue[0].pages()); s.queue[0].err == nil {
		n = s.commit()
	}
	for i, p := range s.queue[:min(n+1, len(s.queue))] {
		if p.done = i < n; i > 0 {
			close(p.wake)
		}
	}
	s.queue = slices.Delete(s.queue, 0, n)
	s.changed.Broadcast()
	s.startTidy()
}

func (s *Store) hasRoom(t *tail, records, pages int) bool {
	return len(t.entries)+records <= maxRecords && (t.end+pages)*pageSize <= s.options.SegmentBytes
}

// makeRoom provides an active segment that can take a record.
func (s *Store) makeRoom(pages int) error {
	switch {
	case s.closed:
		return errClosed
	case s.loading != nil:
		return s.errLoading()
	case s.broken != nil:
		return s.broken
	case s.active != nil && s.active.segment.isIn(s) && s.hasRoom(s.active, 1, pages):
		return nil
	}
	s.retire(true)
	if err := s.prepare(); err != nil {
		return err
	}
	t := &tail{segment: &segment{number: s.next, salt: random()}}
	s.next++
	err := s.io(func() (err error) {
		if t.file, err = s.dir.OpenFile(t.name(), os.O_RDWR|os.O_CREATE|os.O_EXCL); err != nil {
			return err
		}
		if err = s.dir.SyncDir(segmentsDir); err != nil {
			t.file.Close()
			_ = s.dir.Remove(t.name())
			return err
		}
		t.direct = s.dir.Direct(t.file, true)
		return nil
	})
	if err == nil {
		s.active, s.segments[t.number], s.dirty = t, t.segment, true
		s.unsaved += openCost
	}
	return err
}

// prepare makes the disk one that has segments.
func (s *Store) prepare() error {
	if s.prepared {
		return nil
	}
	err := s.io(func() error {
		if err := s.dir.AllowSegments(); err != nil {
			return err
		}
		return s.dir.Mkdir(segmentsDir) // also syncs an identity that a killed process has replaced
	})
	s.prepared = err == nil
	return err
}

// commit appends as many waiting puts as fit, sets their errors, and returns how many they were.
func (s *Store) commit() int {
	t, n, pages := s.active, 0, 0
	for _, p := range s.queue {
		if n == maxBatch || n > 0 && !s.hasRoom(t, n+1, pages+p.pages()) {
			break
		}
		p.header.salt, p.header.page, p.header.batch = t.salt, t.end+pages, t.end
		n, pages = n+1, pages+p.pages()
	}
	batch := s.queue[:n:n]
	err := s.io(func() error { return s.write(t, batch) })
	t.end += pages
	var doomed []place
	for _, p := range batch {
		e, old := p.header.entry(t.number), entry{}
		if p.err = err; err == nil {
			if old, p.err = s.locate(e.key); p.err != nil && s.repair(p.err) {
				p.err = s.errLoading()
			}
		}
		if !t.segment.isIn(s) {
			p.err = &eggs.Error{
				Op: "segment.Put", Name: s.dir.Path() + "/" + t.name(), Kind: eggs.Unavailable,
				Err: errors.New("the file was deleted"),
			}
			continue
		}
		if p.err != nil { // the record may be complete, and must not turn up after the block was erased
			doomed = append(doomed, s.doom(e.place, 0))
			continue
		}
		t.entries = append(t.entries, e)
		if s.replace(old, e) {
			doomed = append(doomed, s.doom(old.place, 0))
		}
	}
	s.applied, s.unsaved, s.dirty = position{t.number, uint32(t.end)}, s.unsaved+pages, true
	if err != nil {
		s.retire(false)
	}
	for _, p := range doomed {
		_ = s.reclaim(p) // otherwise the next checkpoint does
	}
	return n
}

// write makes a batch durable at the end of t. It is called without mu.
func (s *Store) write(t *tail, batch []*Put) error {
	for _, p := range batch {
		p.header.put(p.record)
	}
	write := func() error {
		bufs := t.bufs[:0]
		for _, p := range batch {
			bufs = append(bufs, p.record)
		}
		t.bufs = bufs
		defer clear(bufs)
		return s.dir.WritevAt(t.file, bufs, offsetOf(t.end))
	}
	err := write()
	if t.direct && errors.Is(err, unix.EINVAL) { // this file system wants more than whole pages
		t.direct = s.dir.Direct(t.file, false)
		err = write()
	}
	if err != nil {
		return err
	}
	return s.dir.Datasync(t.file)
}

// retire ends the active segment, if there is one. The caller leads the queue, or the queue is empty.
func (s *Store) retire(seal bool) {
	t := s.active
	if t == nil {
		return
	}
	s.active = nil
	if seal && t.live > 0 {
		_ = s.io(func() error { // a segment without a footer is scanned
			s.dir.Direct(t.file, false)
			return s.dir.WriteAt(t.file, makeFooter(t.salt, t.entries), offsetOf(t.end+1))
		})
	}
	s.unlocked(func() { t.file.Close() })
	s.noteEmpty(t.segment)
}
