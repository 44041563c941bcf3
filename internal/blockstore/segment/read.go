package segment

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// maxSkip is how many unwanted bytes between header and data are read to save a second call.
const maxSkip = 64 << 10

// ErrNotFound means that the store does not have a block.
var ErrNotFound error = eggs.E("segment.Read", eggs.NotExist, "")

// Block is a record that was read. Its slices point into the caller's buffer.
type Block struct {
	CRC   uint32   // of all data
	Label [16]byte // as it was put
	Table []byte   // the checksums of all pages
	Data  []byte   // the bytes that were asked for, not verified
}

// Read reads the header and the bytes [from, to) of a block, each to its offset in the record. buf has MaxRecord bytes.
// It fails with Kind Corrupt if the header is damaged, or is not that of a block of this size on this disk.
func (s *Store) Read(id eggs.BlockID, size, from, to uint32, buf []byte) (Block, error) {
	return s.read(id, size, from, to, buf, s.readCached)
}

// ReadDirect is Read without filling the page cache, if the file system allows that. buf is page-aligned.
func (s *Store) ReadDirect(id eggs.BlockID, size, from, to uint32, buf []byte) (Block, error) {
	return s.read(id, size, from, to, buf, s.readDirect)
}

// ReadFresh is Read for a whole block, from the disk and not from the page cache.
func (s *Store) ReadFresh(id eggs.BlockID, size uint32, buf []byte) (Block, error) {
	return s.read(id, size, 0, size, buf, s.readFresh)
}

// Size returns the size of a block, from the index.
func (s *Store) Size(id eggs.BlockID) (uint32, error) {
	_, p, _, err := s.find(keyOf(id))
	if err != nil {
		return 0, err
	}
	return p.size(), nil
}

// read takes mu. A record may be punched while it is being read, so what was read counts only if it is still live.
func (s *Store) read(
	id eggs.BlockID, size, from, to uint32, buf []byte, readAt func(*segment, []byte, int64) error,
) (Block, error) {
	var tried place
	var b Block
	var readErr error
	for {
		g, p, dooms, err := s.find(keyOf(id))
		switch {
		case err != nil:
			return Block{}, err
		case p == tried:
			return b, readErr
		case p.size() != size:
			return Block{}, s.corrupt(g, p, fmt.Sprintf("the block has %d bytes, not %d", p.size(), size))
		}
		if from <= maxSkip {
			readErr = readAt(g, buf[:HeaderBytes+to], p.offset())
		} else if readErr = readAt(g, buf[:HeaderBytes], p.offset()); readErr == nil {
			readErr = readAt(g, buf[HeaderBytes+from:HeaderBytes+to], p.offset()+int64(HeaderBytes+from))
		}
		if b, readErr = s.checkRead(id, g, p, buf, readErr); readErr == nil {
			b.Data = buf[HeaderBytes+from : HeaderBytes+to]
		}
		if tried = p; s.dooms.Load() == dooms {
			return b, readErr
		}
	}
}

// find returns where a block is, and the value of dooms at that time. It takes mu.
func (s *Store) find(key uint64) (g *segment, p place, dooms uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var e entry
	if err := s.query(func() (err error) { e, err = s.locate(key); return err }); err != nil {
		return nil, place{}, 0, err
	}
	if !s.serves(e) {
		return nil, place{}, 0, ErrNotFound
	}
	return s.holder(e), e.place, s.dooms.Load(), nil
}

// checkRead judges a read that has ended with err. It is called without mu.
func (s *Store) checkRead(id eggs.BlockID, g *segment, p place, buf []byte, err error) (Block, error) {
	switch {
	case err == io.EOF:
		return Block{}, s.corrupt(g, p, "the file ends within the record")
	case errors.Is(err, eggs.NotExist):
		s.mu.Lock()
		defer s.mu.Unlock()
		s.Losses.lose(g)
		return Block{}, ErrNotFound
	case err != nil:
		return Block{}, err
	}
	h, ok := parseHeader(buf, g.salt, int(p.page))
	if !ok {
		return Block{}, s.corrupt(g, p, "the header is damaged")
	}
	if h.block != id || h.disk != s.dir.Identity().Disk || h.size != p.size() {
		return Block{}, s.corrupt(g, p, fmt.Sprintf(
			"this is block %s of disk %s with %d bytes", h.block, h.disk, h.size))
	}
	return Block{CRC: h.crc, Label: h.label, Table: buf[tableAt:][:h.size/pageSize*crcBytes]}, nil
}

func (s *Store) corrupt(g *segment, p place, text string) error {
	return &eggs.Error{
		Op: "segment.Read", Name: fmt.Sprintf("%s/%s at offset %d", s.dir.Path(), g.name(), p.offset()),
		Kind: eggs.Corrupt, Err: errors.New(text),
	}
}

// readCached reads through a cached handle and the page cache. It is called without mu.
func (s *Store) readCached(g *segment, b []byte, off int64) error {
	if file := s.options.Cache.handle(g); file != nil {
		if _, err := s.dir.ReadAt(file, b, off); !errors.Is(err, os.ErrClosed) {
			return err
		}
	}
	file, err := s.dir.OpenFile(g.name(), os.O_RDONLY)
	if err != nil {
		return err
	}
	disk.NoReadahead(file) // the next record belongs to another file, or is being written
	_, err = s.dir.ReadAt(file, b, off)
	s.options.Cache.keep(g, file)
	return err
}

// readFresh uses direct I/O, because the kernel keeps cached pages that it manages together with their neighbours. It
// uncaches them too, because some file systems ignore O_DIRECT. It is called without mu.
func (s *Store) readFresh(g *segment, b []byte, off int64) error {
	file, err := s.dir.OpenFile(g.name(), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer file.Close()
	s.dir.UncacheRange(file, off, int64(len(b)))
	return s.readFileDirect(file, b, off)
}

// readDirect is called without mu.
func (s *Store) readDirect(g *segment, b []byte, off int64) error {
	file, err := s.dir.OpenFile(g.name(), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer file.Close()
	return s.readFileDirect(file, b, off)
}

// readFileDirect uses the page cache only if the file system refuses direct I/O.
func (s *Store) readFileDirect(file *os.File, b []byte, off int64) (err error) {
	if s.dir.Direct(file, true) {
		if _, err = s.dir.ReadAt(file, b, off); !errors.Is(err, unix.EINVAL) {
			return err
		}
		s.dir.Direct(file, false)
	}
	disk.NoReadahead(file)
	_, err = s.dir.ReadAt(file, b, off)
	return err
}

// Info is what List says of a block.
type Info struct {
	Block   eggs.BlockID
	Size    uint32
	Written eggs.Time
}

// List returns the first limit blocks after a block, in order of shard and counter.
func (s *Store) List(after eggs.BlockID, limit int) (blocks []Info, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.query(func() error {
		blocks = nil
		return s.walk(keyOf(after), func(e entry) bool {
			if !s.serves(e) && e.pages > 0 { // the block may have been put again since the snapshot
				e, _ = s.inMemory(e.key)
			}
			if s.serves(e) {
				blocks = append(blocks, Info{idOf(e.key), e.size(), e.written})
			}
			return len(blocks) < limit
		})
	})
	return blocks, err
}

// walk yields the entries with keys above after, in order and with mu held, until yield returns false.
func (s *Store) walk(after uint64, yield func(entry) bool) error {
	for {
		generation := s.generation
		err := s.walkSnapshot(after, func(e entry) bool {
			after = e.key
			return yield(e)
		})
		if err == nil || generation == s.generation {
			return err
		}
	}
}

// walkSnapshot walks the index as it is now. It may fail if a run is replaced meanwhile.
func (s *Store) walkSnapshot(after uint64, yield func(entry) bool) error {
	runs := s.runs
	memory := []cursor{{rest: above(s.frozen, after)}, {rest: above(s.mem, after)}}
	s.mu.Unlock()
	defer s.mu.Lock()
	var cursors []cursor
	for _, r := range runs {
		leaf, at, found, err := r.seek(s.options.Cache, after)
		if err != nil {
			return err
		}
		if found {
			at++
		}
		cursors = append(cursors, cursor{rest: leaf.entries[at:], run: r, next: leaf.number + 1})
	}
	for _, c := range memory {
		cursors = append(cursors, cursor{rest: sorted(c.rest)})
	}
	return mergeCursors(cursors, func(e entry) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return yield(e)
	})
}
