package treewalk

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Limits of a ReadAhead.
const (
	aheadPageSize = 128 // entries of a page: most directories fit, and all pages take about 20 MB
	aheadPages    = 256 // pages that are requested and not yet consumed
	aheadBelow    = 192 // with so many, no page is added for a subdirectory: the rest is kept for the nearest siblings
	aheadSiblings = 16  // directories of one parent
	aheadRequests = 32  // in flight
)

// ReadAhead reads the first pages of the directories that a serial depth-first walk in name order is about to list.
type ReadAhead struct {
	ctx      context.Context
	stop     context.CancelFunc
	view     client.DirReader
	attrs    bool
	requests chan struct{} // has an element for each request in flight
	readers  sync.WaitGroup

	mu    sync.Mutex
	pages map[eggs.InodeID]*firstPage
}

// firstPage has the results of ReadDir, once done is closed.
type firstPage struct {
	done    chan struct{}
	entries []client.Entry
	owner   eggs.InodeID
	end     bool
	err     error
}

// NewReadAhead returns a reader for one walk, to be closed. attrs must be as in the walk's calls of ReadDir.
func NewReadAhead(ctx context.Context, view client.DirReader, attrs bool) *ReadAhead {
	r := &ReadAhead{
		view: view, attrs: attrs, requests: make(chan struct{}, aheadRequests), pages: map[eggs.InodeID]*firstPage{},
	}
	r.ctx, r.stop = context.WithCancel(ctx)
	return r
}

// Close cancels the requests in flight, and waits for them.
func (r *ReadAhead) Close() {
	r.stop()
	r.readers.Wait()
}

// Dirs yields the subdirectories of one directory unchanged, and reads ahead in those that follow. The caller lists
// each, and everything below it.
func (r *ReadAhead) Dirs(dirs iter.Seq[Dir]) iter.Seq[Dir] {
	return func(yield func(Dir) bool) {
		var next []Dir
		for dir := range dirs {
			r.start(dir.ID, aheadPages)
			next = append(next, dir)
			if len(next) < aheadSiblings {
				continue
			}
			if !yield(next[0]) {
				return
			}
			next = next[1:]
		}
		slices.Values(next)(yield)
	}
}

// ReadDir implements client.DirReader. A page that was read ahead has up to 128 entries, whatever the limit.
func (r *ReadAhead) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	entries []client.Entry, owner eggs.InodeID, end bool, err error,
) {
	r.mu.Lock()
	p := r.pages[dir]
	delete(r.pages, dir)
	r.mu.Unlock()
	if p == nil || after != 0 {
		return r.view.ReadDir(ctx, dir, after, limit, attrs)
	}
	<-p.done
	return p.entries, p.owner, p.end, p.err
}

// start requests the first page of a directory, unless there are limit pages already.
func (r *ReadAhead) start(dir eggs.InodeID, limit int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pages[dir] == nil && len(r.pages) < limit && r.ctx.Err() == nil {
		p := &firstPage{done: make(chan struct{})}
		r.pages[dir] = p
		r.readers.Go(func() { r.read(dir, p) })
	}
}

// read fills a page. If that is the whole directory, it starts the subdirectories, before the walk can reach them.
func (r *ReadAhead) read(dir eggs.InodeID, p *firstPage) {
	defer close(p.done)
	r.requests <- struct{}{}
	p.entries, p.owner, p.end, p.err = r.view.ReadDir(r.ctx, dir, 0, aheadPageSize, r.attrs)
	<-r.requests
	if !p.end {
		return
	}
	below := slices.DeleteFunc(slices.Clone(p.entries), func(e client.Entry) bool { return !e.Target.IsDir() })
	slices.SortFunc(below, func(a, b client.Entry) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range below {
		r.start(e.Target, aheadBelow)
	}
}
