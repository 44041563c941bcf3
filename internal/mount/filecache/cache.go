package filecache

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"eggsfs/eggs"
)

// Limits.
const (
	// TinySize is the largest file, in bytes, that is not kept. By default such a file has no blocks: its bytes come
	// with its metadata.
	TinySize = 16 << 10
	// maxFiles is how many files are kept. Each takes some 100 bytes of memory.
	maxFiles = 1 << 20
	// maxFills is how many copies are made at a time. Each takes 5 bytes of memory for each 64 KiB of the file.
	maxFills = 16
	// maxFetches is how many of them fetch what no reader has supplied.
	maxFetches = 4
	// maxPieces is how many pieces of up to 1.2 MiB wait for the disk. Readers keep going without it when there are
	// more.
	maxPieces = 24
	// writers is how many of them are written at a time.
	writers = 2
	// diskErrorPause is how long a full disk is not asked for more space, and a failing one for anything.
	diskErrorPause = 10 * time.Minute
	// closeLimit is how long Close waits for copies that are being made.
	closeLimit = 5 * time.Second
)

// Key identifies a file permanently.
type Key uint64

// Original is the file that a copy is made of. It returns no wrong bytes.
type Original interface {
	io.ReaderAt
	Size() int64
}

// OriginalCloser is an Original that the cache has opened.
type OriginalCloser interface {
	Original
	io.Closer
}

// Config says where copies are kept, and of what.
type Config struct {
	Dir    string // the directory; it is made when only the last part of its path is missing
	Name   string // of the cluster, whose copies have a directory of their own
	Size   int64  // bytes of disk
	Logger *slog.Logger
	Open   func(ctx context.Context, k Key) (OriginalCloser, error)
}

// Cache is the copies in one directory. Its methods may be called concurrently.
type Cache struct {
	config   Config
	log      *slog.Logger
	cacheDir cacheDir
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	queue   chan piece    // to be written
	pieces  chan struct{} // a token for each piece that readers have made
	fetches chan struct{} // a token for each fill that fetches

	mu          sync.Mutex
	scanned     bool // what was there at the start is known
	copies      index
	open        map[Key]*shared // files that somebody has open, or that are being copied
	readHistory history
	uses        uint32 // how often files were opened; it may wrap to 0
	fills       int
	used        int64 // bytes of disk of all copies and fills
	diskState   struct {
		limit  int64 // bytes that the cache may take until then
		until  time.Time
		text   string
		logged time.Time // when a damaged copy was logged last
	}
}

// Capacity is how many bytes the cache may use.
func (c *Cache) Capacity() int64 { return c.config.Size }

// diskError is an error of the cache's own disk.
type diskError struct{ error }

func (e diskError) Unwrap() error { return e.error }

// noteDiskError records an error of the disk, and logs it once.
func (c *Cache) noteDiskError(err error) {
	if c.ctx.Err() != nil {
		return
	}
	free := c.cacheDir.free()
	c.mu.Lock()
	t := &c.diskState
	what := "the cache's disk fails: the cache takes nothing new for a while"
	t.limit = 0
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		what = "the cache's disk is full: the cache is temporarily limited to the available space"
		t.limit = c.used + free
	}
	t.until = time.Now().Add(diskErrorPause)
	again := t.text == what
	t.text = what
	c.mu.Unlock()
	if !again {
		c.log.Warn(what, "folder", c.cacheDir.path, "err", err)
	}
}

// limitNow is how many bytes the cache may take at present. mu is held.
func (c *Cache) limitNow() int64 {
	if time.Now().Before(c.diskState.until) {
		return min(c.diskState.limit, c.config.Size)
	}
	return c.config.Size
}

// errTiny says that a file is too small to be kept.
var errTiny = eggs.E("filecache", eggs.Invalid, "the file is too small for the cache")

// errBusy says that enough copies are being made.
var errBusy = eggs.E("filecache", eggs.Unavailable, "the cache is busy")

// idleRatio is how much longer than a new file a copy must have been unused to be evicted for it. Without that,
// a job that reads more files than the cache has space for, repeatedly, would find none of them there: each would be
// evicted shortly before it is read.
const idleRatio = 2

// begin starts to copy a file, or returns the fill that is under way. With asked, it was requested explicitly, and
// evicts the least recently used copies.
func (c *Cache) begin(s *shared, size int64, asked bool) (*fill, error) {
	cost := costOf(size)
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := s.filling.Load(); f != nil {
		return f, nil
	}
	switch {
	case size <= TinySize:
		return nil, errTiny
	case cost > c.config.Size:
		return nil, eggs.E("filecache", eggs.TooLarge, "the file is larger than the cache")
	case c.fills >= maxFills || !c.scanned || s.local.Load() != nil || c.ctx.Err() != nil:
		return nil, errBusy
	}
	idle := int64(c.uses - s.before)
	victims, ok := c.copies.pickVictims(c.used+cost-c.limitNow(), func(e *entry) bool {
		return c.open[e.key] != nil || !asked && int64(c.uses-e.last) < idleRatio*idle
	})
	if !ok {
		return nil, eggs.E("filecache", eggs.NoSpace, "the cache's disk is full or fails, or all copies are in use")
	}
	for _, v := range victims {
		c.used -= costOf(v.size)
	}
	c.used += cost
	c.fills++
	f := newFill(c, s, size)
	s.filling.Store(f)
	c.wg.Go(func() { f.run(victims) })
	return f, nil
}

// ended takes a fill away. l is its copy, or nil when it failed.
func (c *Cache) ended(f *fill, l *local, stamp int64) {
	s := f.shared
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fills--
	if l == nil {
		c.used -= costOf(f.size)
		s.wanted.Store(false)
	} else {
		c.copies.add(&entry{key: s.key, size: f.size, stamp: stamp, checked: time.Now().Unix(), last: c.uses})
		s.local.Store(l)
	}
	s.filling.Store(nil)
	c.dropUnused(s)
}

// dropUnused forgets a file that nobody has open. mu is held.
func (c *Cache) dropUnused(s *shared) {
	if s.handles > 0 || s.filling.Load() != nil {
		return
	}
	delete(c.open, s.key)
	if l := s.local.Load(); l != nil {
		l.file.Close()
	}
}

// lose drops a copy that cannot be read, or is damaged.
func (c *Cache) lose(s *shared, l *local, err error) {
	if !s.local.CompareAndSwap(l, nil) {
		return
	}
	c.mu.Lock()
	if e := c.copies.byKey[s.key]; e != nil {
		c.copies.remove(e)
		c.used -= costOf(e.size)
	}
	shouldLog := time.Since(c.diskState.logged) > diskErrorPause
	if shouldLog {
		c.diskState.logged = time.Now()
	}
	c.mu.Unlock()
	c.cacheDir.remove(s.key) // before another copy is begun
	s.wanted.Store(true)
	if !errors.Is(err, errDamaged) {
		c.noteDiskError(err)
	} else if shouldLog {
		c.log.Warn("a copy in the cache is damaged: it is fetched again, and so are others",
			"file", c.cacheDir.name(s.key))
	}
}

// costOf is how many bytes a copy takes on the disk, with its checksums.
func costOf(size int64) int64 {
	const page = 4096
	return (size+page-1)/page*page + (size/blockSize*4+2*page-1)/page*page
}

// Close ends the use of the directory. Copies that are being made are dropped.
func (c *Cache) Close() {
	c.cancel()
	done := make(chan struct{})
	go func() {
		c.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(closeLimit):
	}
	c.cacheDir.unlock()
}
