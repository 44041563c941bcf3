package fileread

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/eggs"
)

// Limits of prefetching files.
const (
	filesAhead    = 8       // prefetched files of a directory, at first; each file that is read in order adds one
	maxFilesAhead = 32      // they share a round trip
	bytesAhead    = 4 << 20 // more than filesAhead files are prefetched only within so many bytes

	maxScans  = 16 // directories whose order of reading is tracked
	maxStep   = 2  // a reader that skips more files does not follow the order
	maxStrays = 2  // consecutive files out of order that end the prefetching

	// Files are often opened in ascending order by chance. A large listing is examined only after a run that is rare.
	smallRun, smallListing = 3, 256
	largeRun, largeListing = 8, 1 << 17

	relistAfter = 5 * time.Second // a listing may be fetched again, if it lacks a file
)

// Listed is an entry of a directory.
type Listed struct {
	Name string
	ID   eggs.InodeID
	Ino  uint64 // the inode number that programs see
	Size int64  // negative: unknown
}

// prefetchable reports whether a file of that size is prefetched. Other files neither continue nor end a scan.
func prefetchable(size int64) bool { return size != 0 && size <= wholeFile }

func (e Listed) prefetchable() bool { return e.ID.Kind() == eggs.KindFile && prefetchable(e.Size) }

// cost returns the most bytes that prefetching the file takes.
func (e Listed) cost() int64 {
	if e.Size < 0 {
		return wholeFile
	}
	return e.Size
}

func indexOf(entries []Listed, id eggs.InodeID) int {
	return slices.IndexFunc(entries, func(e Listed) bool { return e.ID == id })
}

// sortKey is an order in which programs read a directory.
type sortKey int

const (
	byHash sortKey = iota // as it is listed: tar, grep -r
	byName                // rsync, shell patterns
	byIno                 // cp
	sortKeys
)

// scan detects a program that reads the files of one directory in order. It then prefetches the next ones.
type scan struct {
	c   *Client
	dir eggs.InodeID

	mu      sync.Mutex
	used    time.Time
	current *Reader                // of the last file, of any size
	name    string                 // of the last file
	recent  [smallRun]eggs.InodeID // the last files, the newest last
	orders  [sortKeys]order

	following []Listed       // the files of the order that the program follows; nil: none
	at, next  int            // in following: the furthest file that was opened, and the first that is not prefetched
	key       sortKey        // the order of following
	ahead     int            // files that may be prefetched
	inTree    bool           // the program has read the previous directory in the same order
	walked    bool           // see walkAhead
	strays    int            // consecutive files out of order
	started   []eggs.InodeID // were prefetched; some have been opened since
}

// order is one order of the files of a directory.
type order struct {
	run    int // consecutive files that were opened in ascending order
	files  []Listed
	limit  int // with which files was listed
	listed time.Time
}

// OpenedAs tells under which name the file was found, so that the files after it can be prefetched.
func (r *Reader) OpenedAs(dir eggs.InodeID, name string) {
	if r.c.spans != nil && prefetchable(r.size) {
		r.c.scanOf(dir).opened(r, name)
	} else if s, ok := r.c.scans.Peek(dir); ok {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.current = r
	}
}

// idleSince reports whether the program has neither opened a file nor been reading its last one since that time.
func (s *scan) idleSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used.Before(t) && (s.current == nil || s.current.ahead.idleSince(t))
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
func (s *scan) opened(r *Reader, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, first := r.id, s.name == ""
	s.used, s.current = time.Now(), r
	if id == s.recent[smallRun-1] {
		return
	}
	for i, ascends := range [sortKeys]bool{
		byHash: eggs.NameHash(name) > eggs.NameHash(s.name), byName: name > s.name, byIno: id > s.recent[smallRun-1],
	} {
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
		s.detect(&s.orders[i], sortKey(i))
	}
	if first {
		s.continueTree(id)
	}
	if s.following == nil || s.strays > 0 {
		return
	}
	s.prefetch()
	if s.at == 0 && len(s.following) > 1 { // the program may read only the first file of each directory
		return
	}
	for key := range sortKeys {
		s.c.inOrder[key].Store(key == s.key)
	}
	if s.next == len(s.following) {
		s.walkAhead()
	}
}

// continueTree follows the order of the previous directory at once, if the program begins with the first file in it.
func (s *scan) continueTree(id eggs.InodeID) {
	for key := range sortKeys {
		if !s.c.inOrder[key].Swap(false) {
			continue
		}
		if files := s.list(treeListing, key); len(files) > 0 && files[0].ID == id {
			s.following, s.at, s.next = files, 0, 1
			s.key, s.ahead, s.inTree = key, maxFilesAhead, true
		}
	}
}

// follow advances to a file, or counts it as out of order. Threads may open files somewhat late.
func (s *scan) follow(id eggs.InodeID) {
	from := max(s.at-filesAhead, 0)
	if i := indexOf(s.following[from:min(s.at+maxStep+1, len(s.following))], id); i >= 0 {
		s.at, s.strays = max(s.at, from+i), 0
		s.ahead = min(s.ahead+1, maxFilesAhead)
	} else if s.strays++; s.strays >= maxStrays {
		s.discard(len(s.started))
		s.following, s.strays = nil, 0
	}
}

// detect starts to follow an order if the recent files are consecutive in it.
func (s *scan) detect(o *order, key sortKey) {
	limit := smallListing
	if o.run >= largeRun {
		limit = largeListing
	}
	if o.run < smallRun {
		return
	}
	at := -1
	if len(o.files) <= limit {
		at = indexOf(o.files, s.recent[0])
	}
	if at < 0 && (limit > o.limit || limit == o.limit && s.used.Sub(o.listed) > relistAfter) {
		o.files, o.limit, o.listed = s.list(limit, key), limit, s.used
		at = indexOf(o.files, s.recent[0])
	}
	same := func(e Listed, id eggs.InodeID) bool { return e.ID == id }
	if at >= 0 && slices.EqualFunc(o.files[at:min(at+smallRun, len(o.files))], s.recent[:], same) {
		s.following, s.at, s.next = o.files, at+smallRun-1, at+smallRun
		s.key, s.ahead = key, filesAhead
	}
}

// list returns the files that may be prefetched, or none if the directory has more entries than limit.
func (s *scan) list(limit int, key sortKey) []Listed {
	return slices.DeleteFunc(s.c.listing(s.dir, limit, key), func(e Listed) bool { return !e.prefetchable() })
}

// listing returns the result of Config.Listing in an order.
func (c *Client) listing(dir eggs.InodeID, limit int, key sortKey) []Listed {
	all := c.cfg.Listing(dir, limit)
	switch key {
	case byName:
		slices.SortFunc(all, func(a, b Listed) int { return strings.Compare(a.Name, b.Name) })
	case byIno:
		slices.SortStableFunc(all, func(a, b Listed) int { return cmp.Compare(a.Ino, b.Ino) })
	}
	return all
}

// prefetch starts to fetch the files that follow, and discards those that the program has skipped.
func (s *scan) prefetch() {
	s.next = max(s.next, s.at+1)
	var bytes int64
	for i := s.at + 1; i <= s.at+s.ahead && i < len(s.following); i++ {
		e := s.following[i]
		bytes += e.cost()
		if i < s.next {
			continue
		}
		tooFar := i > s.at+filesAhead && bytes > bytesAhead
		if tooFar || !s.c.prefetch(s.current.user, e.ID, s) {
			break
		}
		s.started = append(s.started, e.ID)
		s.next++
	}
	s.discard(max(len(s.started)-(s.next-s.at)-filesAhead, 0))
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
