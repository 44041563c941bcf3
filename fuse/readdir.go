package fuse

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Offsets in a directory: 0 is before ".", 1 before "..", 2 before the first name; an offset from eggs.FirstNameHash on
// is after the names whose hash is not greater. So an offset stays good while names come and go, and after the
// directory was closed.
const (
	afterDot    = 1
	afterDotDot = 2
)

// How many names are asked for at once: few at first, since many directories are small and whoever waits wants to see
// something; then so many that the requests to all shards that a page's subdirectories take cost little a name. A page
// takes some 2 MiB at most.
//
// The attributes of subdirectories live in other shards. The kernel asks for the first names with attributes in any
// case, and goes on so only for programs that look at what they list; so few are fetched at first, then twice as many
// each time.
const (
	firstPage  = 1024
	nextPage   = 4096
	firstAttrs = 64
)

// listing is an open directory: the page that was asked for last, and the next one, which is being fetched while the
// first is read.
type listing struct {
	mu sync.Mutex
	page
	next  int    // of entries
	at    uint64 // the offset before entries[next]
	looks int    // requests in a row that wanted attributes
	attrs int    // names whose attributes are fetched at once; 0 before the first
	ahead *fetch
}

// page is what was answered; entries is nil before that.
type page struct {
	entries []client.Entry
	owner   eggs.InodeID
	known   int       // of entries: before it, directories have their attributes
	end     bool      // it is the last
	asked   time.Time // when it was asked for: its names and attributes are no older
	made    []*draft  // the files that this mount was making in the directory then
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
func (l *listing) stop() {
	if l.ahead != nil {
		l.ahead.cancel()
		l.ahead = nil
	}
}

// OpenDir opens a directory.
func (f *fileSystem) OpenDir(_ <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	out.Fh = f.handles.add(&handle{node: f.inode(in.NodeId), list: &listing{}})
	return gofuse.OK
}

// ReleaseDir closes it.
func (f *fileSystem) ReleaseDir(in *gofuse.ReleaseIn) {
	if h := f.handles.remove(in.Fh); h != nil && h.list != nil {
		h.list.mu.Lock()
		defer h.list.mu.Unlock()
		h.list.stop()
	}
}

// FsyncDir returns when all names are durable that this mount has changed. Without write-behind they are.
func (f *fileSystem) FsyncDir(<-chan struct{}, *gofuse.FsyncIn) gofuse.Status {
	return statusOf(f.sync())
}

// ReadDir lists names.
func (f *fileSystem) ReadDir(
	cancel <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList,
) gofuse.Status {
	return f.readDir(cancel, in, false, func(e *client.Entry, off uint64, _ time.Time) bool {
		return out.AddDirEntry(f.dirEntry(e, off))
	})
}

// ReadDirPlus lists names with what a look-up of each would have answered, if the kernel may use that. It would drop
// attributes with a time-out of 0.
func (f *fileSystem) ReadDirPlus(
	cancel <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList,
) gofuse.Status {
	return f.readDir(cancel, in, true, func(e *client.Entry, off uint64, asked time.Time) bool {
		o := out.AddDirLookupEntry(f.dirEntry(e, off))
		if o == nil {
			return false
		}
		if e.Attr == nil || e.Attr.ID != e.Target || e.Name == "." || e.Name == ".." {
			return true
		}
		a := *e.Attr
		if !e.Target.IsDir() {
			if f.config.FileTimeout == 0 {
				return true
			}
			at := dentry{f.inode(in.NodeId), e.Name}
			f.noteName(&a, at)
			if a.ID = nodeOf(&a); f.drafts.at(at) || f.drafts.node(a.ID) != nil {
				return true // the name is about to mean another file
			}
			if shown, changed := f.versions.known(a.ID); changed && shown != e.Target {
				return true // the page may be older than the version that is shown
			}
		}
		if f.entryFrom(o, &a, asked) && !e.Target.IsDir() {
			f.noteVersion(a.ID, e.Target, 1)
		}
		return true
	})
}

// entryFrom is entry for attributes that were asked for a while ago. The kernel may use them for what is left of their
// time, and gets none when that is over.
func (f *fileSystem) entryFrom(out *gofuse.EntryOut, a *client.Attr, asked time.Time) (given bool) {
	left := f.timeout(a.ID) - time.Since(asked)
	if left <= 0 {
		return false
	}
	f.entry(out, a)
	out.SetEntryTimeout(left)
	out.SetAttrTimeout(left)
	return true
}

func (f *fileSystem) dirEntry(e *client.Entry, off uint64) gofuse.DirEntry {
	id := e.Target
	if e.Attr != nil && !id.IsDir() {
		id = nodeOf(e.Attr)
	}
	return gofuse.DirEntry{Name: e.Name, Ino: f.node(id), Mode: typeBits(id), Off: off}
}

func (f *fileSystem) readDir(
	cancel <-chan struct{}, in *gofuse.ReadIn, attrs bool,
	add func(e *client.Entry, off uint64, asked time.Time) bool,
) gofuse.Status {
	h := f.handles.get(in.Fh)
	if h == nil || h.list == nil {
		return gofuse.EBADF
	}
	l := h.list
	l.mu.Lock()
	defer l.mu.Unlock()
	dir := h.node
	if in.Offset != l.at || in.Offset == 0 {
		l.stop()
		l.page, l.next, l.at, l.looks, l.attrs = page{}, 0, in.Offset, 0, 0
	}
	if l.looks++; !attrs {
		l.looks = 0
	}
	if l.entries == nil {
		if err := f.loadPage(cancel, in.Pid, dir, l, max(in.Offset, afterDotDot)); err != nil {
			return statusOf(err)
		}
	}
	if l.at == 0 {
		if !add(&client.Entry{Name: ".", Target: dir}, afterDot, l.asked) {
			return gofuse.OK
		}
		l.at = afterDot
	}
	if l.at == afterDot {
		if !add(&client.Entry{Name: "..", Target: f.parentOf(dir, l.owner)}, afterDotDot, l.asked) {
			return gofuse.OK
		}
		l.at = afterDotDot
	}
	for n := 0; ; n++ {
		if l.next == len(l.entries) {
			if l.end || n > 0 {
				return gofuse.OK // the kernel asks again; what it has may be used meanwhile
			}
			if err := f.loadPage(cancel, in.Pid, dir, l, l.at); err != nil {
				return statusOf(err)
			}
			if l.next == len(l.entries) {
				return gofuse.OK
			}
		}
		if attrs && l.next >= l.known {
			f.statNext(cancel, in.Pid, l)
		}
		e := &l.entries[l.next]
		off := e.Cursor
		if l.next+1 < len(l.entries) && l.entries[l.next+1].Cursor == off {
			off-- // two names have one hash: another handle that goes on from here begins with the first of them
		}
		if !add(e, off, l.asked) {
			return gofuse.OK
		}
		l.next++
		l.at = off
	}
}

// parentOf is what ".." names. At the mount point that is the mount point.
func (f *fileSystem) parentOf(dir, owner eggs.InodeID) eggs.InodeID {
	if dir == f.root || owner == 0 {
		return f.root
	}
	return owner
}

// loadPage takes the page after an offset, adds this mount's drafts to it, and has the next page fetched.
func (f *fileSystem) loadPage(
	cancel <-chan struct{}, pid uint32, dir eggs.InodeID, l *listing, after uint64,
) error {
	ctx, done := f.interruptible(cancel, pid)
	defer done()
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
		p, err = f.fetch(ctx, dir, after, firstPage)
	}
	if err != nil {
		return err
	}
	last := uint64(1<<63 - 1)
	if !p.end && len(p.entries) > 0 {
		last = p.entries[len(p.entries)-1].Cursor
		l.ahead = f.fetchAhead(dir, last, l.looks > 1)
	}
	p.entries = f.withDrafts(dir, &p, after, last)
	p.made = nil
	if p.known > 0 {
		p.known = len(p.entries) // drafts are files
	}
	l.page, l.next = p, 0
	return nil
}

// fetchAhead asks for a page in the background.
func (f *fileSystem) fetchAhead(dir eggs.InodeID, after uint64, attrs bool) *fetch {
	ctx, cancel := context.WithCancel(f.ctx)
	a := &fetch{after: after, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		if a.page, a.err = f.fetch(ctx, dir, after, nextPage); a.err == nil && attrs {
			f.statDirs(ctx, a.page.entries)
			a.page.known = len(a.page.entries)
		}
	}()
	return a
}

// fetch asks for a page, with attributes if the kernel may keep those of files a while. The inode numbers of
// changeable files are among their attributes, too.
func (f *fileSystem) fetch(ctx context.Context, dir eggs.InodeID, after uint64, limit int) (page, error) {
	p := page{asked: time.Now(), made: f.drafts.newIn(dir)}
	everything := f.config.FileTimeout > 0
	if !everything {
		everything, _ = f.mayChange(ctx, dir) // the names are right without
	}
	var err error
	p.entries, p.owner, p.end, err = f.client.ReadDir(ctx, dir, after, limit, everything)
	if err != nil {
		return page{}, err
	}
	if p.entries == nil {
		p.entries = []client.Entry{}
	}
	if everything || f.config.DirTimeout == 0 {
		p.known = len(p.entries)
	}
	return p, nil
}

// statNext fills in the attributes of the directories among the next names.
func (f *fileSystem) statNext(cancel <-chan struct{}, pid uint32, l *listing) {
	l.attrs = min(max(2*l.attrs, firstAttrs), nextPage)
	l.known = min(l.next+l.attrs, len(l.entries))
	if time.Since(l.asked) < f.config.DirTimeout { // otherwise the kernel does not get them
		ctx, done := f.interruptible(cancel, pid)
		defer done()
		f.statDirs(ctx, l.entries[l.next:l.known])
	}
}

// statDirs fills in the attributes of directories.
func (f *fileSystem) statDirs(ctx context.Context, entries []client.Entry) {
	var ids []eggs.InodeID
	var at []int
	for i := range entries {
		if entries[i].Target.IsDir() {
			ids, at = append(ids, entries[i].Target), append(at, i)
		}
	}
	if len(ids) == 0 {
		return
	}
	attrs, err := f.client.StatMany(ctx, ids)
	if err != nil || len(attrs) != len(ids) {
		return // the listing is complete without them
	}
	for i := range attrs {
		entries[at[i]].Attr = &attrs[i]
	}
}

// withDrafts merges into a page the files that this mount is making, and those that it was making when the page was
// asked for. One that got its name since then may be in neither the page nor the present drafts.
func (f *fileSystem) withDrafts(dir eggs.InodeID, p *page, after, last uint64) []client.Entry {
	list, entries := append(p.made, f.drafts.newIn(dir)...), p.entries
	for _, d := range list {
		s := d.info()
		c := eggs.NameHash(s.at.name)
		named := func(e client.Entry) bool { return e.Name == s.at.name }
		if s.linked && s.at.dir == dir && c > after && c <= last && !slices.ContainsFunc(entries, named) {
			id := cmp.Or(s.id, d.node)
			if d.changeable.Load() {
				id = d.node
			}
			entries = append(entries, client.Entry{Name: s.at.name, Target: id, Cursor: c})
		}
	}
	if len(list) > 0 {
		slices.SortStableFunc(entries, func(a, b client.Entry) int { return cmp.Compare(a.Cursor, b.Cursor) })
	}
	return entries
}
