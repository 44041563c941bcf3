package fileread

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/eggs"
)

// Limits of prefetching files.
const (
	filesAhead = 8  // prefetched files of one directory
	maxScans   = 16 // directories whose order of reading is tracked
	maxStep    = 2  // a reader that skips more files does not follow the order
	maxStrays  = 2  // consecutive files out of order that end the prefetching

	// Files are often opened in ascending order by chance. A large listing is examined only after a run that is rare.
	smallRun, smallListing = 3, 256
	largeRun, largeListing = 8, 1 << 17

	relistAfter = 5 * time.Second // a listing may be fetched again, if it lacks a file
)

// Listed is an entry of a directory.
type Listed struct {
	Name string
	ID   eggs.InodeID
	Size int64 // negative: unknown
}

// prefetchable reports whether a file of that size is prefetched. Other files neither continue nor end a scan.
func prefetchable(size int64) bool { return size != 0 && size <= wholeFile }

// scan detects a program that reads the files of one directory in the order of its listing, as tar and cp do, or in the
// order of their names. It then prefetches the next ones.
type scan struct {
	c   *Client
	dir eggs.InodeID

	mu     sync.Mutex
	used   time.Time
	name   string                 // of the last file
	recent [smallRun]eggs.InodeID // the last files, the newest last
	orders [2]order               // by hash and by name

	following []eggs.InodeID // the files of the order that the program follows; nil: none
	at, next  int            // in following: the furthest file that was opened, and the first that is not prefetched
	strays    int            // consecutive files out of order
	started   []eggs.InodeID // were prefetched; some have been opened since
}

// order is one order of the files of a directory.
type order struct {
	run    int // consecutive files that were opened in ascending order
	files  []eggs.InodeID
	limit  int // with which files was listed
	listed time.Time
}

// OpenedAs tells under which name the file was found, so that the files after it can be prefetched.
func (r *Reader) OpenedAs(dir eggs.InodeID, name string) {
	if r.c.spans != nil && prefetchable(r.size) {
		r.c.scanOf(dir).opened(r.id, name)
	}
}

func (c *Client) scanOf(dir eggs.InodeID) *scan {
	s, ok := c.scans.Get(dir)
	if !ok {
		s = &scan{c: c, dir: dir}
		c.scans.Add(dir, s) // the files that an evicted scan has prefetched expire
	}
	return s
}

// opened records that a file was opened.
func (s *scan) opened(id eggs.InodeID, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used = time.Now(); id == s.recent[smallRun-1] {
		return
	}
	for i, ascends := range [...]bool{eggs.NameHash(name) > eggs.NameHash(s.name), name > s.name} {
		if !ascends {
			s.orders[i].run = 0
		}
		s.orders[i].run++
	}
	copy(s.recent[:], s.recent[1:])
	s.name, s.recent[smallRun-1] = name, id
	if s.following != nil {
		s.follow(id)
	}
	for i := 0; i < len(s.orders) && s.following == nil; i++ {
		s.detect(&s.orders[i], i == 1)
	}
	if s.following != nil && s.strays == 0 {
		s.prefetch()
	}
}

// follow advances to a file, or counts it as out of order. Threads may open files somewhat late.
func (s *scan) follow(id eggs.InodeID) {
	from := max(s.at-filesAhead, 0)
	if i := slices.Index(s.following[from:min(s.at+maxStep+1, len(s.following))], id); i >= 0 {
		s.at, s.strays = max(s.at, from+i), 0
	} else if s.strays++; s.strays >= maxStrays {
		s.discard(len(s.started))
		s.following, s.strays = nil, 0
	}
}

// detect starts to follow an order if the recent files are consecutive in it.
func (s *scan) detect(o *order, byName bool) {
	limit := smallListing
	if o.run >= largeRun {
		limit = largeListing
	}
	if o.run < smallRun {
		return
	}
	at := -1
	if len(o.files) <= limit {
		at = slices.Index(o.files, s.recent[0])
	}
	if at < 0 && (limit > o.limit || limit == o.limit && s.used.Sub(o.listed) > relistAfter) {
		o.files, o.limit, o.listed = s.list(limit, byName), limit, s.used
		at = slices.Index(o.files, s.recent[0])
	}
	if at >= 0 && slices.Equal(o.files[at:min(at+smallRun, len(o.files))], s.recent[:]) {
		s.following, s.at, s.next = o.files, at+smallRun-1, at+smallRun
	}
}

// list returns the files that may be prefetched, or none if the directory has more entries than limit.
func (s *scan) list(limit int, byName bool) (files []eggs.InodeID) {
	all := s.c.cfg.Listing(s.dir, limit)
	if byName {
		slices.SortFunc(all, func(a, b Listed) int { return strings.Compare(a.Name, b.Name) })
	}
	for _, e := range all {
		if e.ID.Kind() == eggs.KindFile && prefetchable(e.Size) {
			files = append(files, e.ID)
		}
	}
	return files
}

// prefetch starts to fetch the files that follow, and discards those that the program has skipped.
func (s *scan) prefetch() {
	s.next = max(s.next, s.at+1)
	for s.next <= s.at+filesAhead && s.next < len(s.following) && s.c.prefetch(s.following[s.next]) {
		s.started = append(s.started, s.following[s.next])
		s.next++
	}
	s.discard(max(len(s.started)-2*filesAhead, 0))
}

// discard drops the oldest n prefetched files.
func (s *scan) discard(n int) {
	for _, id := range s.started[:n] {
		if p := s.c.takePrefetched(id); p != nil {
			p.r.Close()
		}
	}
	s.started = slices.Delete(s.started, 0, n)
}

// prefetched is a file that was opened ahead of its program.
type prefetched struct {
	r       *Reader
	started time.Time
	done    chan struct{} // closed when r has its spans, or err is set
	err     error
}

// prefetch opens and reads a file in the background. It reports false if there is no room: half of the budget is kept
// for files that are open.
func (c *Client) prefetch(id eggs.InodeID) bool {
	if c.inline.contents.Contains(id) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.prefetched[id] != nil {
		return true
	}
	if c.budget.Load() < readAheadBudget/2 || len(c.prefetched) >= 2*filesAhead*maxScans {
		return false
	}
	p := &prefetched{r: c.NewReader(id, nil, 0), started: time.Now(), done: make(chan struct{})}
	c.prefetched[id] = p
	fetch := func() {
		defer close(p.done)
		ctx, cancel := c.limit(p.r.ctx)
		defer cancel()
		if p.err = p.r.load(ctx); p.err != nil || !prefetchable(p.r.size) {
			return
		}
		if s := p.r.cachedSpan(0); s != nil && s.Inline == nil && c.budget.Load() >= readAheadBudget/2 {
			p.r.ahead.expect(0)
		}
	}
	if !c.rpc.Go(fetch) {
		p.err = eggs.Canceled
		close(p.done)
	}
	return true
}

// Anticipate starts to fetch a file that a program has opened and not read yet, if files are being read whole. Unless
// the result is nil, the caller calls it if the program closes the file without a read.
func (c *Client) Anticipate(id eggs.InodeID) (unread func()) {
	if c.spans == nil || c.wholeReads.Load() < wholeAfter || !c.prefetch(id) {
		return nil
	}
	return func() {
		c.wholeReads.Store(0)
		if p := c.takePrefetched(id); p != nil {
			p.r.Close()
		}
	}
}

func (c *Client) takePrefetched(id eggs.InodeID) *prefetched {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.prefetched[id]
	delete(c.prefetched, id)
	return p
}

// openPrefetched returns the reader of a prefetched file, or nil. The error of a prefetch is ignored.
func (c *Client) openPrefetched(ctx context.Context, id eggs.InodeID) *Reader {
	p := c.takePrefetched(id)
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		if p.err == nil {
			return p.r
		}
	case <-ctx.Done():
	}
	p.r.Close()
	return nil
}

// expirePrefetched drops the files that were prefetched, and the scans that were last used, before that time.
func (c *Client) expirePrefetched(before time.Time) {
	var old []*Reader
	c.mu.Lock()
	for id, p := range c.prefetched {
		if p.started.Before(before) {
			old = append(old, p.r)
			delete(c.prefetched, id)
		}
	}
	c.mu.Unlock()
	for _, r := range old {
		r.Close()
	}
	for _, s := range c.scans.Values() {
		s.mu.Lock()
		if s.used.Before(before) {
			c.scans.Remove(s.dir)
		}
		s.mu.Unlock()
	}
}
