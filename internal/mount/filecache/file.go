package filecache

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// shared is the state that all handles of a file share.
type shared struct {
	key         Key
	eighthsRead atomic.Int64 // eighths of it that were read before
	before      uint32       // the number of its last use before, or of this one
	read        atomic.Int64 // bytes that the original has returned since
	size        atomic.Int64 // 0: not known yet
	wanted      atomic.Bool  // it is to be copied
	loading     sync.Mutex
	local       atomic.Pointer[local]
	filling     atomic.Pointer[fill]
	handles     int // cache.mu
}

// File is an open file, whether there is a copy of it or not.
type File struct {
	cache  *Cache
	shared *shared
}

// Open opens a file. It does not ask for the original.
func (c *Cache) Open(k Key) *File {
	c.mu.Lock()
	c.uses++
	s := c.open[k]
	if s == nil {
		s = &shared{key: k, before: c.uses}
		if eighthsRead, use := c.readHistory.get(k); eighthsRead > 0 {
			s.eighthsRead.Store(eighthsRead)
			s.before = use
			s.wanted.Store(eighthsRead >= most)
		}
		c.open[k] = s
	}
	s.handles++
	var e entry
	there := c.copies.byKey[k]
	if there != nil {
		c.copies.use(there)
		there.last = c.uses
		e = *there
	}
	c.mu.Unlock()
	if there != nil && s.local.Load() == nil {
		c.load(s, &e)
	}
	return &File{c, s}
}

// load opens the copy of a file.
func (c *Cache) load(s *shared, e *entry) {
	s.loading.Lock()
	defer s.loading.Unlock()
	if s.local.Load() != nil {
		return
	}
	l, err := c.openLocal(e)
	if err == nil {
		s.local.Store(l)
		return
	}
	if errors.Is(err, errDamaged) || errors.Is(err, os.ErrNotExist) {
		l = &local{}
		s.local.Store(l)
		c.lose(s, l, errDamaged)
	}
}

// ReadAt reads from the copy, as far as there is one, and else from the original.
func (f *File) ReadAt(p []byte, off int64, o Original) (int, error) {
	c, s := f.cache, f.shared
	if l := s.local.Load(); l != nil {
		n, err := l.readAt(p, off)
		if err == nil || err == io.EOF {
			return n, err
		}
		c.lose(s, l, err)
	}
	fill := s.filling.Load()
	if fill == nil && s.wanted.Load() {
		if size := o.Size(); size > 0 {
			var err error
			if fill, err = c.begin(s, size, false); err != nil && err != errBusy {
				s.wanted.Store(false)
			}
		}
	}
	if fill != nil {
		return fill.readAt(p, off, o)
	}
	n, err := o.ReadAt(p, off)
	s.count(n, o)
	return n, err
}

// count notes what was read of the original.
func (s *shared) count(n int, o Original) {
	read, size := s.read.Add(int64(n)), s.size.Load()
	if size == 0 {
		size = o.Size()
		s.size.Store(size)
	}
	if size > TinySize && s.eighthsRead.Load()+eighths(read, size) >= again {
		s.wanted.Store(true)
	}
}

func eighths(read, size int64) int64 { return int64(8 * float64(read) / float64(size)) }

// Trusted returns the copy, if there is one and all of it is trusted. It is valid until Close.
func (f *File) Trusted() *os.File {
	if l := f.shared.local.Load(); l != nil && l.unchecked.Load() == 0 {
		return l.file
	}
	return nil
}

// Close ends the use of a file. When it was wanted, and no read has begun to copy it, it is copied now: its readers had
// it in memory.
func (f *File) Close() {
	c, s := f.cache, f.shared
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.handles == 1 && s.wanted.Load() && s.local.Load() == nil && s.filling.Load() == nil && c.ctx.Err() == nil {
		select {
		case c.fetches <- struct{}{}:
			c.wg.Go(func() {
				_, err := c.beginUnread(c.ctx, s, false)
				<-c.fetches
				if err != nil { // not again, until most of it was read again
					s.wanted.Store(false)
					s.eighthsRead.Store(0)
				}
				f.Close()
			})
			return
		default: // another time
		}
	}
	if s.handles--; s.handles > 0 {
		return
	}
	if s.local.Load() != nil {
		c.readHistory.put(s.key, most, c.uses)
	} else if size := s.size.Load(); size > TinySize {
		c.readHistory.put(s.key, s.eighthsRead.Load()+eighths(s.read.Load(), size), c.uses)
	}
	if fill := s.filling.Load(); fill != nil {
		fill.fetchNow()
	}
	c.dropUnused(s)
}

// beginUnread starts to copy a file whose size nobody has asked for.
func (c *Cache) beginUnread(ctx context.Context, s *shared, asked bool) (*fill, error) {
	o, err := c.config.Open(ctx, s.key)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	s.size.Store(o.Size())
	return c.begin(s, o.Size(), asked)
}

// Warm copies a file now, and checks a copy that is there and not trusted. It returns when that is done, or about wait
// later, with how many bytes there are.
func (c *Cache) Warm(ctx context.Context, k Key, wait time.Duration) (have, size int64, err error) {
	f := c.Open(k)
	defer f.Close()
	s := f.shared
	late := time.After(wait)
	if l := s.local.Load(); l != nil {
		have, err = l.checkAll(late)
		if err == nil {
			return have, l.size, nil
		}
		c.lose(s, l, err)
	}
	fill := s.filling.Load()
	if fill == nil {
		fill, err = c.beginUnread(ctx, s, true)
		size = s.size.Load()
		switch {
		case err == errTiny:
			return size, size, nil
		case err == errBusy && s.local.Load() != nil: // a reader has supplied it meanwhile
			return size, size, nil
		case err == errBusy:
			<-late
			return 0, size, nil
		case err != nil:
			return 0, size, err
		}
	}
	fill.fetchNow()
	select {
	case <-fill.done:
		if err := fill.failure(); err != nil {
			return 0, fill.size, &eggs.Error{Op: "filecache.Warm", Kind: kindOf(err), Err: err}
		}
		return fill.size, fill.size, nil
	case <-ctx.Done():
		return 0, fill.size, ctx.Err()
	case <-late:
		return fill.progress(), fill.size, nil
	}
}

// kindOf is NoSpace for whatever the cache's disk refuses.
func kindOf(err error) eggs.Kind {
	if _, ok := errors.AsType[diskError](err); ok {
		return eggs.NoSpace
	}
	return eggs.KindOf(err)
}
