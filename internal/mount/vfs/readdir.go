package vfs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/gate"
)

// Offsets in a directory: 0 is before ".", 1 before "..", 2 before the first name; an offset from eggs.FirstNameHash on
// is after the names whose hash is not greater. So an offset stays good while names come and go, and after the
// directory was closed.
const (
	afterDot    = 1
	AfterDotDot = 2
)

// How many names are asked for at once: few at first, since many directories are small and whoever waits wants to see
// something; then so many that the requests to all shards that a page's subdirectories take cost little a name. A page
// takes some 2 MiB at most.
//
// The attributes of subdirectories live in other shards. The kernel asks for the first names with attributes in any
// case, and goes on so only for programs that look at what they list; so few are fetched at first, then twice as many
// each time.
const (
	FirstPage  = 1024
	nextPage   = 4096
	firstAttrs = 64
)

// Dir is an open directory: the page that was asked for last, and the next one, which is being fetched while the
// first is read.
type Dir struct {
	fs *FS
	id eggs.InodeID

	mu gate.Mutex
	page
	next  int    // of entries
	at    uint64 // the offset before entries[next]
	looks int    // requests in a row that wanted attributes
	attrs int    // names whose attributes are fetched at once; 0 before the first
	ahead *fetch
}

// page is what was answered; entries is nil before that.
type page struct {
	entries  []client.Entry
	owner    eggs.InodeID
	known    int       // of entries: before it, directories have their attributes
	end      bool      // it is the last
	asked    time.Time // when it was asked for: its names and attributes are no older
	creating []*file   // the files that this mount was creating in the directory then
}

// fetch is a page on its way. page and err may be read when done is closed.
type fetch struct {
	after  uint64
	cancel context.CancelFunc
	done   chan struct{}
	page   page
	err    error
}

// stop gives up the page that is on its way. l.mu is held.
func (l *Dir) stop() {
	if l.ahead != nil {
		l.ahead.cancel()
		l.ahead = nil
	}
}

// DirEntry is one name in a listing.
type DirEntry struct {
	Name   string
	Node   eggs.InodeID
	Attr   *client.Attr // of a published file, if known
	Offset uint64       // at which the listing continues after this name
}

// OpenDir opens a directory.
func (fs *FS) OpenDir(dir eggs.InodeID) *Dir { return &Dir{fs: fs, id: dir} }

// Close closes the directory.
func (l *Dir) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stop()
}

// Read lists names from an offset on, until add returns false or a page ends. At the end it adds nothing.
func (l *Dir) Read(ctx context.Context, offset uint64, add func(DirEntry) bool) error {
	return l.read(ctx, offset, false, func(e *client.Entry, off uint64) bool { return add(l.dirEntry(e, off)) })
}

// ReadPlus is Read that follows add by found, with the answer to a lookup of the name, if the kernel may cache that.
func (l *Dir) ReadPlus(ctx context.Context, offset uint64, add func(DirEntry) bool, found func(Entry)) error {
	return l.read(ctx, offset, true, func(e *client.Entry, off uint64) bool {
		if !add(l.dirEntry(e, off)) {
			return false
		}
		if entry, ok := l.lookup(e); ok {
			found(entry)
		}
		return true
	})
}

// lookup answers a lookup from the current page. The kernel may cache the answer for the rest of its time-out, and gets
// none when that is over.
func (l *Dir) lookup(e *client.Entry) (Entry, bool) {
	fs, isFile := l.fs, !e.Target.IsDir()
	if e.Attr == nil || e.Attr.ID != e.Target || e.Anchor != 0 || isFile && fs.config.FileTimeout == 0 {
		return Entry{}, false
	}
	a, at := *e.Attr, dentry{l.id, e.Name}
	if !isFile {
		return l.lookupDir(at, a)
	}
	fs.updateName(&a, at)
	a.ID = fs.nodes.Of(nodeOf(&a))
	if len(fs.inodes.filesAt(at)) > 0 || fs.inodes.file(a.ID) != nil {
		return Entry{}, false // the name is about to mean another file
	}
	if shown := fs.inodes.get(a.ID).version; shown != 0 && shown != e.Target {
		return Entry{}, false // the page may be older than the version that is shown
	}
	left := fs.timeout(&a) - time.Since(l.asked)
	if left <= 0 {
		return Entry{}, false
	}
	if a.ID = fs.showVersion(e.Attr, at, 0); a.ID == 0 {
		return Entry{}, false
	}
	return Entry{Attr: fs.attr(&a, left), NameTimeout: left}, true
}

// lookupDir is lookup for a directory.
func (l *Dir) lookupDir(at dentry, a client.Attr) (Entry, bool) {
	e := l.fs.dirEntry(at, &a, time.Since(l.asked))
	if e.NameTimeout <= 0 {
		return Entry{}, false
	}
	l.fs.NoteEntry(&a)
	l.fs.showDir(a.ID, at, 0)
	return e, true
}

func (l *Dir) dirEntry(e *client.Entry, off uint64) DirEntry {
	if e.Attr != nil && !e.Target.IsDir() {
		return DirEntry{e.Name, l.fs.nodes.Of(nodeOf(e.Attr)), e.Attr, off}
	}
	return DirEntry{e.Name, e.Target, nil, off}
}

func (l *Dir) read(ctx context.Context, offset uint64, attrs bool, add func(e *client.Entry, off uint64) bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset != l.at || offset == 0 {
		l.stop()
		l.page, l.next, l.at, l.looks, l.attrs = page{}, 0, offset, 0, 0
	}
	if l.looks++; !attrs {
		l.looks = 0
	}
	if l.entries == nil {
		if err := l.loadPage(ctx, max(offset, AfterDotDot)); err != nil {
			return err
		}
	}
	if l.at == 0 {
		if !add(&client.Entry{Name: ".", Target: l.id}, afterDot) {
			return nil
		}
		l.at = afterDot
	}
	if l.at == afterDot {
		if !add(&client.Entry{Name: "..", Target: l.parent()}, AfterDotDot) {
			return nil
		}
		l.at = AfterDotDot
	}
	for n := 0; ; n++ {
		if l.next == len(l.entries) {
			if l.end || n > 0 {
				return nil // the kernel asks again; what it has may be used meanwhile
			}
			if err := l.loadPage(ctx, l.at); err != nil {
				return err
			}
			if l.next == len(l.entries) {
				return nil
			}
		}
		if attrs && l.next >= l.known {
			if n > 0 {
				return nil // the kernel counts the timeouts of the earlier entries from the reply
			}
			l.statNext(ctx)
		}
		e := &l.entries[l.next]
		off := e.Cursor
		if l.next+1 < len(l.entries) && l.entries[l.next+1].Cursor == off {
			off-- // two names have one hash: another handle that goes on from here begins with the first of them
		}
		if !add(e, off) {
			return nil
		}
		l.next++
		l.at = off
	}
}

// parent is what ".." names. At the mount point that is the mount point.
func (l *Dir) parent() eggs.InodeID {
	if root := l.fs.config.Root; l.id == root || l.owner == 0 {
		return root
	}
	return l.owner
}

// loadPage takes the page after an offset, adds this mount's unpublished files to it, and has the next page fetched.
func (l *Dir) loadPage(ctx context.Context, after uint64) error {
	var p page
	var err error
	if a := l.ahead; a != nil && a.after == after {
		select {
		case <-a.done:
			p, err = a.page, a.err
		case <-ctx.Done():
			return eggs.Canceled
		}
		l.stop()
	} else {
		p, err = l.fetch(ctx, after, FirstPage)
	}
	if err != nil {
		return err
	}
	last := uint64(1<<63 - 1)
	if !p.end && len(p.entries) > 0 {
		last = p.entries[len(p.entries)-1].Cursor
		l.ahead = l.fetchAhead(last, l.looks > 1)
	}
	p.entries = l.withUnpublished(&p, after, last)
	p.creating = nil
	if p.known > 0 {
		p.known = len(p.entries) // unpublished files are not directories
	}
	l.page, l.next = p, 0
	return nil
}

// fetchAhead asks for a page in the background.
func (l *Dir) fetchAhead(after uint64, attrs bool) *fetch {
	ctx, cancel := context.WithCancel(l.fs.ctx)
	a := &fetch{after: after, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		if a.page, a.err = l.fetch(ctx, after, nextPage); a.err == nil && attrs {
			l.statDirs(ctx, a.page.entries)
			a.page.known = len(a.page.entries)
		}
	}()
	return a
}

// fetch asks for a page, with the attributes of files, which have their types and inode numbers. It includes those
// of directories if the kernel may keep those of files a while.
func (l *Dir) fetch(ctx context.Context, after uint64, limit int) (page, error) {
	fs, dir := l.fs, l.id
	p := page{asked: time.Now(), creating: fs.inodes.newIn(dir)}
	everything := fs.config.FileTimeout > 0
	var err error
	if everything {
		p.entries, p.owner, p.end, err = fs.client.ReadDir(ctx, dir, after, limit, true)
	} else {
		p.entries, p.owner, p.end, err = fs.client.ReadDirFiles(ctx, dir, after, limit)
	}
	if err != nil {
		return page{}, err
	}
	if p.entries == nil {
		p.entries = []client.Entry{}
	}
	if everything || fs.config.DirTimeout == 0 {
		p.known = len(p.entries)
	}
	return p, nil
}

// statNext fills in the attributes of the directories among the next names.
func (l *Dir) statNext(ctx context.Context) {
	l.attrs = min(max(2*l.attrs, firstAttrs), nextPage)
	l.known = min(l.next+l.attrs, len(l.entries))
	if time.Since(l.asked) < l.fs.config.DirTimeout { // otherwise the kernel does not get them
		l.statDirs(ctx, l.entries[l.next:l.known])
	}
}

// statDirs fills in the attributes of the directories that lack them.
func (l *Dir) statDirs(ctx context.Context, entries []client.Entry) {
	var ids []eggs.InodeID
	var at []int
	for i := range entries {
		if entries[i].Target.IsDir() && entries[i].Attr == nil {
			ids, at = append(ids, entries[i].Target), append(at, i)
		}
	}
	if len(ids) == 0 {
		return
	}
	attrs, err := l.fs.client.StatMany(ctx, ids)
	if err != nil || len(attrs) != len(ids) {
		return // the listing is complete without them
	}
	for i := range attrs {
		entries[at[i]].Attr = &attrs[i]
	}
}

// withUnpublished merges into a page the files that this mount is creating, and those that it was creating when the
// page was asked for. One that got its name since then may be in neither the page nor the open files.
func (l *Dir) withUnpublished(p *page, after, last uint64) []client.Entry {
	list, entries := append(p.creating, l.fs.inodes.newIn(l.id)...), p.entries
	for _, f := range list {
		s := f.info()
		c := eggs.NameHash(s.at.name)
		named := func(e client.Entry) bool { return e.Name == s.at.name }
		if s.HasName() && s.at.dir == l.id && c > after && c <= last && !slices.ContainsFunc(entries, named) {
			if s.id == 0 || f.isChangeable() {
				s.id = f.node
			}
			entries = append(entries, client.Entry{Name: s.at.name, Target: s.id, Cursor: c})
		}
	}
	if len(list) > 0 {
		slices.SortStableFunc(entries, func(a, b client.Entry) int { return cmp.Compare(a.Cursor, b.Cursor) })
	}
	return entries
}
