package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/eggs"
)

// Sizes of the journal.
const (
	// journalPage is what frames are padded to. No page holds two frames, so writing one can't tear another.
	journalPage = 4 << 10

	// journalSegment is the size of a segment file. More makes changes of segment rarer, which cost two syncs
	// each. Less gives space back sooner.
	journalSegment = 8 << 20

	// journalFirst is the size of the very first segment, for which a new node waits.
	journalFirst = 1 << 20

	// journalSpares is how many segments are kept to be written over. In pages that were written before, a
	// sync does not change the file system's own records, which makes it twice as fast.
	journalSpares = 2

	segmentSuffix = ".seg"
)

// errJournal marks faults that only damage explains.
var errJournal = fmt.Errorf("damaged journal: %w", eggs.Corrupt)

// segment is one file of the journal.
type segment struct {
	path   string
	file   vfs.File
	size   int64
	number uint64 // numbers order the segments
	start  uint64 // number of its first frame

	direct, directTried bool // see writePages
}

// journal is an append-only file, in segments. Each commit is written to it first. The package comment has
// the format. The committer appends; the mover releases segments and prepares new ones.
type journal struct {
	dir     string
	fs      vfs.FS
	log     *slog.Logger
	id      uint64 // of this journal: frames of another one, left in a file, do not count
	segment int64  // size of segments
	noSync  bool

	mu     sync.Mutex
	chain  []*segment // those with frames, oldest first; the last one is appended to
	spares []*segment // segments that may be written over
	files  int        // number in the name of the newest file

	// The rest belongs to the committer.
	pos  int64  // where the next frame goes
	next uint64 // its number
	buf  []byte
}

// create makes the directory, and in it the first segment.
func (j *journal) create() error {
	if err := j.fs.RemoveAll(j.dir); err != nil { // of a creation that was interrupted
		return err
	}
	if err := j.fs.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	s, err := j.newSegment(min(journalFirst, j.segment))
	if err != nil {
		return err
	}
	s.number, s.start = 1, 1
	if err := j.writeHeader(s); err != nil {
		return err
	}
	j.chain, j.pos, j.next = []*segment{s}, journalPage, 1
	return j.syncDir(j.fs.PathDir(j.dir))
}

// newSegment makes a file of zeros. Its name is durable. Its header is not written yet.
func (j *journal) newSegment(size int64) (*segment, error) {
	j.mu.Lock()
	j.files++
	name := fmt.Sprintf("%08d%s", j.files, segmentSuffix)
	j.mu.Unlock()
	s := &segment{path: j.fs.PathJoin(j.dir, name), size: size}
	var err error
	if s.file, err = j.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified); err != nil {
		return nil, err
	}
	zeros := make([]byte, min(size, 256<<10))
	for at := int64(0); at < size && err == nil; at += int64(len(zeros)) {
		_, err = s.file.WriteAt(zeros[:min(size-at, int64(len(zeros)))], at)
	}
	if err == nil {
		err = j.sync(s)
	}
	if err == nil {
		err = j.syncDir(j.dir)
	}
	if err != nil {
		_ = s.file.Close()
		_ = j.fs.Remove(s.path) // it may have taken the last free space
		return nil, err
	}
	return s, nil
}

func (j *journal) sync(s *segment) error {
	if j.noSync {
		return nil
	}
	for {
		if err := s.file.SyncData(); !errors.Is(err, syscall.EINTR) { // network file systems give it
			return err
		}
	}
}

func (j *journal) syncDir(dir string) error {
	if j.noSync {
		return nil
	}
	d, err := j.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (j *journal) writeHeader(s *segment) error {
	if err := s.writePages(append(j.buffer(journalPage), segmentHeader(j.id, s)...), 0); err != nil {
		return err
	}
	return j.sync(s)
}

// append writes and syncs a frame, and fills its number in.
func (j *journal) append(f *journalFrame) error {
	size := f.encodedSize()
	if j.pos+size+journalPage > j.last().size { // a page is left for the seal
		if err := j.roll(size); err != nil {
			return err
		}
	}
	f.number, f.bytes = j.next, size
	return j.write(f)
}

func (j *journal) write(f *journalFrame) error {
	s := j.last()
	j.buf = f.encode(j.buffer(f.encodedSize()), j.id)
	if err := s.writePages(j.buf, j.pos); err != nil {
		return err
	}
	if err := j.sync(s); err != nil {
		return err
	}
	j.pos += int64(len(j.buf))
	j.next++
	if cap(j.buf) > 1<<20 {
		j.buf = nil
	}
	return nil
}

// probe writes and syncs a page of zeros where the next frame goes, so it takes no space. The page exists, since one
// is left for the seal. A start takes it for the end of the journal, torn or not.
func (j *journal) probe() error {
	s, page := j.last(), j.buffer(journalPage)[:journalPage]
	clear(page)
	if err := s.writePages(page, j.pos); err != nil {
		return err
	}
	return j.sync(s)
}

// last returns the segment that is appended to. It takes the lock, since the mover shortens the chain at the
// other end. Without the lock, the chain's address and its length may be of two moments, and name the segment
// before.
func (j *journal) last() *segment {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.chain[len(j.chain)-1]
}

// roll ends the segment and continues in another one, with space for a frame of size bytes. The seal, which
// names the next segment, is written when that one is durable. So a start notices when a segment is missing.
func (j *journal) roll(size int64) error {
	s, err := j.takeSpare(size)
	if err != nil {
		return err
	}
	s.number, s.start = j.last().number+1, j.next+1
	if err := j.writeHeader(s); err != nil {
		return err
	}
	if err := j.write(&journalFrame{number: j.next, first: s.number, seal: true}); err != nil {
		return err
	}
	j.mu.Lock()
	j.chain = append(j.chain, s)
	j.mu.Unlock()
	j.pos = journalPage
	return nil
}

// takeSpare returns a segment to be written over. It makes one if there is none that is large enough.
func (j *journal) takeSpare(size int64) (*segment, error) {
	j.mu.Lock()
	for i, s := range j.spares {
		if s.size >= size+2*journalPage {
			j.spares = append(j.spares[:i:i], j.spares[i+1:]...)
			j.mu.Unlock()
			return s, nil
		}
	}
	j.mu.Unlock()
	return j.newSegment(max(j.segment, size+2*journalPage))
}

func (j *journal) hasSpare() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.spares) > 0
}

// prepare makes a segment before it is needed. It only warns when the disk is full: nothing needs the segment
// yet.
func (j *journal) prepare() {
	if j.hasSpare() {
		return
	}
	s, err := j.newSegment(j.segment)
	if err != nil {
		j.log.Warn("no new segment for the journal", "dir", j.dir, "err", err)
		return
	}
	j.mu.Lock()
	j.spares = append(j.spares, s)
	j.mu.Unlock()
}

// release gives up the segments whose frames are all below the number: the log file has them durably.
func (j *journal) release(number uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for len(j.chain) > 1 && j.chain[1].start <= number {
		s := j.chain[0]
		j.chain = j.chain[1:]
		if s.size == j.segment && len(j.spares) < journalSpares {
			j.spares = append(j.spares, s)
			continue
		}
		err := errors.Join(s.file.Close(), j.fs.Remove(s.path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			j.log.Warn("a segment of the journal was not removed", "path", s.path, "err", err)
		}
	}
}

// bytes returns how much disk the journal takes.
func (j *journal) bytes() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	n := int64(0)
	for _, s := range j.chain {
		n += s.size
	}
	for _, s := range j.spares {
		n += s.size
	}
	return n
}

func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	var err error
	for _, s := range append(j.chain, j.spares...) {
		err = errors.Join(err, s.file.Close())
	}
	return err
}

// list opens all segments in the directory.
func (j *journal) list() ([]*segment, error) {
	names, err := j.fs.List(j.dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOENT) {
		return nil, fmt.Errorf("%w: %s is gone", errJournal, j.dir)
	}
	if err != nil {
		return nil, err
	}
	var all []*segment
	for _, name := range names {
		n, err := strconv.Atoi(strings.TrimSuffix(name, segmentSuffix))
		if err != nil || !strings.HasSuffix(name, segmentSuffix) {
			continue
		}
		j.files = max(j.files, n)
		s := &segment{path: j.fs.PathJoin(j.dir, name)}
		if s.file, err = j.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified); err != nil {
			return all, err
		}
		all = append(all, s)
		info, err := s.file.Stat()
		if err != nil {
			return all, err
		}
		s.size = info.Size()
	}
	return all, nil
}
