package fuse

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/filecache"
)

// lazyReader opens a finished file when it is first read.
type lazyReader struct {
	ctx    context.Context
	client client.API
	id     eggs.InodeID
	copy   *filecache.File // the file in the cache on a local disk; nil without a cache

	measures *measures // nil: nobody wants to know

	mu sync.Mutex
	r  client.Reader
}

func (l *lazyReader) open() (client.Reader, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r != nil {
		return l.r, nil
	}
	r, err := l.client.Open(l.ctx, l.id)
	if err == nil {
		l.r = r
	}
	return r, err
}

func (l *lazyReader) ReadAt(p []byte, off int64) (int, error) {
	switch {
	case l.copy == nil:
		return original{l}.ReadAt(p, off)
	case l.measures == nil:
		return l.copy.ReadAt(p, off, original{l})
	}
	o := &watchedOriginal{original: original{l}}
	n, err := l.copy.ReadAt(p, off, o)
	if o.asked.Load() {
		l.measures.cacheMisses.Add(1)
	} else {
		l.measures.cacheHits.Add(1)
	}
	return n, err
}

// watchedOriginal notes whether a read of a copy asked the cluster.
type watchedOriginal struct {
	original
	asked atomic.Bool
}

func (o *watchedOriginal) ReadAt(p []byte, off int64) (int, error) {
	o.asked.Store(true)
	return o.original.ReadAt(p, off)
}

// view reads without a copy of what is in memory. It returns nil for a file that can't do that.
func (l *lazyReader) view(p []byte, off int64) (*client.View, error) {
	if l.copy != nil {
		return nil, nil
	}
	r, err := l.open()
	if err != nil {
		return nil, err
	}
	if v, ok := r.(client.Viewer); ok {
		return v.View(p, off)
	}
	return nil, nil
}

// viewResult hands a view to the kernel.
type viewResult struct{ view *client.View }

var _ gofuse.ReadResult = viewResult{}

func (r viewResult) Size() int { return r.view.Len() }
func (r viewResult) Done()     { r.view.Release() }

// Slices has the library write them with one call.
func (r viewResult) Slices() ([][]byte, gofuse.Status) { return r.view.Slices, gofuse.OK }

func (r viewResult) Bytes([]byte) ([]byte, gofuse.Status) {
	return slices.Concat(r.view.Slices...), gofuse.OK
}

// original is the file in the cluster.
type original struct{ l *lazyReader }

func (o original) ReadAt(p []byte, off int64) (int, error) {
	r, err := o.l.open()
	if err != nil {
		return 0, err
	}
	return r.ReadAt(p, off)
}

// Size is the file's, or 0 when it cannot be opened.
func (o original) Size() int64 {
	r, err := o.l.open()
	if err != nil {
		return 0
	}
	return r.Size()
}

// Close releases the file. It never fails.
func (l *lazyReader) Close() error {
	if l.copy != nil {
		l.copy.Close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.r != nil {
		l.r.Close()
		l.r = nil
	}
	return nil
}
