package vfs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// dentry is a name in a directory.
type dentry struct {
	dir  eggs.InodeID
	name string
}

// maxWriters is how many processes that wrote to a draft are remembered. The others are found as relatives of these.
const maxWriters = 16

// draft is a file under construction. It stays as long as a handle is open, also after it was published.
type draft struct {
	fs             *FS
	node           eggs.InodeID // under which the kernel knows it: the id that its first writer got
	opener         uint32       // the process that opened it first; 0: of another pid namespace
	forksAtOpen    uint64       // Processes.Forks when it was opened
	nodeIsFinished bool         // the node is that of a finished file with content
	changeable     atomic.Bool  // so are the files of its directory; to set it takes io

	// Under drafts.mu. To change state, id and first takes io as well, so that either lock is enough to read them.
	at       dentry
	state    state
	linked   bool // it has its name, or will get it
	replaces bool // the cluster has a file under that name
	pending  bool // it waits for its first OPEN, and nobody else sees it (otrunc.go)
	ended    bool // its last handle is gone
	orphan   orphan
	handles  int
	id       eggs.InodeID // of what was published last, or 0
	first    eggs.InodeID // of a changeable file: the first version, 0: none is published
	replaced eggs.InodeID // the file that had the name when this one was begun, or 0
	writers  []uint32     // processes that wrote, the opener first

	io          ioMutex
	body        spool.File
	change      change            // of a write-once file only attr is used
	activity    logActivity       // of a changeable file
	next        client.Succession // of a changeable file: what its next version follows
	holders     []uint32          // children that were found to hold it open
	mappers     []uint32          // of a changeable file: processes that have opened it to read and write
	writer      Writer            // of what will be published; nil after a publish
	writerFor   dentry            // what writer was told that the file's name will be
	exclusive   bool              // O_EXCL or RENAME_NOREPLACE gave it its name: see isExclusive
	unclosed    int               // handles whose close may publish, and that are not closed yet
	writable    []*Handle         // the same, until their RELEASE
	durable     bool              // a program has called fsync(2): its close waits until the file is durable
	synced      bool              // fsync(2) has nothing to do: all that was written is durable
	mayBeMapped bool
	piece       piece
	publishes   uint64    // how many there were
	published   time.Time // when the last version was, and how long that took
	took        time.Duration
	doubts      []doubt
	thread      uint32       // that wrote last
	overwrote   eggs.InodeID // another mount's version that the last one took the place of unseen
	err         error        // why the content is lost

	// One of writable is open for reading and writing. Otherwise no shared writable mapping exists, since a mapping
	// keeps its handle open. To set it takes io.
	mappable atomic.Bool

	stalePages atomic.Bool   // of a changeable file: the kernel may have pages of another version
	settling   ioMutex       // held while it forgets them
	drops      atomic.Uint64 // how often it has
	untold     atomic.Bool   // it ignores answers to questions from before that, so also the new size

	meta   sync.Mutex
	attr   client.Attr // its ID is node
	xattrs map[string][]byte
}

// shownTo reports whether a process reads what is being written, and not the finished file.
func (d *draft) shownTo(pid uint32) bool {
	return pid != 0 && d.fs.procs.Related(pid, d.writersNow())
}

// isNew reports whether the draft will be the first file of its name. drafts.mu is held.
func (d *draft) isNew() bool { return d.state.unpublished() && !d.replaces }

// draftInfo is a consistent copy of what drafts.mu guards.
type draftInfo struct {
	at                dentry
	linked            bool
	unpublished       bool
	replaces, pending bool
	ended             bool
	orphan            orphan
	id                eggs.InodeID
}

func (d *draft) info() draftInfo {
	d.fs.drafts.mu.RLock()
	defer d.fs.drafts.mu.RUnlock()
	return draftInfo{d.at, d.linked, d.state.unpublished(), d.replaces, d.pending, d.ended, d.orphan, d.id}
}

// draftOf says what a new draft is for.
type draftOf struct {
	replaces bool         // it replaces a finished file
	pending  bool         // it has no handle yet
	replaced eggs.InodeID // the file that it replaces, if that is known
	pid      uint32
}

// newDraft starts a file under construction, with one handle unless it is pending.
func (f *FS) newDraft(ctx context.Context, at dentry, o client.CreateOptions, of draftOf) (*draft, error) {
	changeable, err := f.mayChange(ctx, at.dir)
	if err != nil {
		return nil, err
	}
	w, err := f.create(ctx, at, o)
	if err != nil {
		return nil, err
	}
	now, opener := eggs.TimeOf(time.Now()), f.procs.ProcessOf(of.pid)
	d := &draft{
		fs: f, node: w.ID(), opener: opener, forksAtOpen: f.procs.Forks(),
		at: at, replaces: of.replaces, pending: of.pending, replaced: of.replaced, handles: 1,
		writers: []uint32{opener}, writer: w, thread: of.pid, writerFor: at, exclusive: o.Exclusive,
		change: change{appended: true},
		attr: client.Attr{
			ID: w.ID(), Mode: o.Mode, UID: o.UID, GID: o.GID, Mtime: now, Atime: now, Ctime: now,
		},
	}
	d.changeable.Store(changeable && !of.replaces) // that was begun by the rule for write-once files
	if of.pending {
		d.handles = 0
	}
	d.body = spool.New(f.config.Limits)
	f.drafts.add(d)
	return d, nil
}

// snapshot returns the attributes, with the node's id.
func (d *draft) snapshot() client.Attr {
	d.meta.Lock()
	defer d.meta.Unlock()
	a := d.attr
	a.Xattrs = maps.Clone(d.xattrs)
	return a
}

// contentChanged notes a change of content in the attributes. io is held.
func (d *draft) contentChanged() {
	d.synced = false
	now := eggs.TimeOf(time.Now())
	d.meta.Lock()
	d.attr.Size, d.attr.Mtime, d.attr.Ctime = d.body.Size(), now, now
	d.attr.Holes = d.body.Holes()
	d.meta.Unlock()
}

// origin is who changes the content of a draft.
type origin struct {
	Caller
	h *Handle // may be nil
}

// beginChange must be called before the content changes. It refuses if the content is lost or read-only, and starts a
// new version if the last one is published. io is held.
func (d *draft) beginChange(by origin, e event) error {
	if d.err != nil {
		return d.err
	}
	if transitions[d.state][e] == erofs {
		return eggs.E("fuse.write", eggs.ReadOnly, "the file is finished; truncated to nothing it can be written")
	}
	if by.h != nil {
		d.countOpen(by.h)
		by.h.changed = d.publishes + 1
	}
	d.addWriter(by.PID)
	if !d.state.unpublished() {
		d.fs.log.Debug("a new version of a published file", "inode", d.node, "pid", by.PID)
		if err := d.leavePublished(e); err != nil {
			return err
		}
	}
	d.on(e)
	if by.ClearSetID {
		d.meta.Lock()
		d.attr.Mode = withoutSetID(d.attr.Mode)
		d.meta.Unlock()
	}
	return nil
}

// leavePublished prepares attributes and content for the first change since the last publish. io is held.
func (d *draft) leavePublished(e event) error {
	if s := d.info(); s.linked { // otherwise nobody will see its attributes
		a, err := d.fs.client.Stat(d.fs.ctx, s.id)
		if err == nil {
			d.adoptAttr(&a)
		} else if !d.outlives(err) {
			return err
		}
	}
	if d.changeable.Load() {
		return d.beginVersion(e)
	}
	d.change.attr = d.snapshot()
	d.change.attr.ID = d.id // and not the node
	d.fs.stalePages.Store(d.node, true)
	return nil
}

// outlives reports whether an error says no more than that the collector has taken the draft's version (keepBase).
func (d *draft) outlives(err error) bool {
	return d.changeable.Load() && eggs.KindOf(err) == eggs.NotExist
}

// addWriter remembers the process of a thread that writes. io is held.
func (d *draft) addWriter(thread uint32) {
	if thread == d.thread {
		return
	}
	d.thread = thread
	pid, ds := d.fs.procs.ProcessOf(thread), d.fs.drafts
	ds.mu.RLock()
	known := slices.Contains(d.writers, pid)
	ds.mu.RUnlock()
	if known {
		return
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if len(d.writers) >= maxWriters {
		d.writers = slices.DeleteFunc(d.writers, func(p uint32) bool { return p != d.opener && d.fs.procs.Gone(p) })
	}
	if len(d.writers) >= maxWriters {
		d.writers = slices.Delete(d.writers, 1, 2)
	}
	d.writers = append(d.writers, pid)
}

// write writes for a process. appends: by a descriptor that writes to the end, wherever that is.
func (d *draft) write(by origin, p []byte, off int64, appends bool) error {
	d.io.Lock()
	defer d.io.Unlock()
	if err := d.beginChange(by, onWrite); err != nil {
		return err
	}
	misplaced := d.changeable.Load() && appends && off != d.body.Size()
	if misplaced && d.fs.procs.OverridesAppend(by.PID) {
		appends, misplaced = false, false
	}
	d.piece.noteWrite(by.h, off, int64(len(p)), appends)
	if misplaced { // another mount has changed the size
		off = d.body.Size()
		d.stalePages.Store(true)
	}
	d.change.appended = d.change.appended && appends
	d.activity.noteWrite(int64(len(p)), appends)
	if err := d.body.Write(p, off, func() (spool.Writer, error) { return d.currentWriter() }); err != nil {
		return d.failWrite(err)
	}
	d.contentChanged()
	return nil
}

// failWrite keeps the error of a write, so that close(2) reports it: bytes are missing, and a file that lacks some is
// not published. io is held.
func (d *draft) failWrite(err error) error {
	if eggs.KindOf(err) != eggs.TooLarge {
		d.err = err
		d.fs.log.Warn("a write has failed", "name", d.info().at.name, "err", err)
	}
	return err
}

func (d *draft) truncate(by origin, size int64) error {
	d.io.Lock()
	defer d.io.Unlock()
	e, was := onWrite, d.state
	if size == 0 {
		e = onTruncate
	}
	if err := d.beginChange(by, e); err != nil {
		return err
	}
	if was == finished { // nothing of the finished file is part of its next version
		d.body.Reset()
	}
	d.change.appended = false
	if size == 0 {
		d.activity = logActivity{}
	}
	d.mayBeMapped = d.mayBeMapped || size > d.body.Size()
	if err := d.body.Truncate(size); err != nil {
		return d.failWrite(err)
	}
	d.contentChanged()
	return nil
}

// read reads what was written so far.
func (d *draft) read(p []byte, off int64, mayMap bool) (int, error) {
	if mayMap {
		d.io.Lock()
		d.mayBeMapped = true
		d.io.Unlock()
	}
	d.io.RLock()
	defer d.io.RUnlock()
	if d.ended {
		return 0, nil
	}
	return d.body.Read(p, off)
}

// setAttr changes attributes of the draft, and of what was published of it, for a thread.
func (d *draft) setAttr(s client.SetAttr, thread uint32) (client.Attr, error) {
	d.io.Lock()
	defer d.io.Unlock()
	st := d.info()
	if !st.unpublished {
		a, err := d.fs.setPublishedAttr(d.node, st.id, s)
		if err == nil {
			d.adoptAttr(&a)
		}
		return a, err
	}
	if err := d.setVisibleAttr(s, thread); err != nil {
		return client.Attr{}, err
	}
	now := eggs.TimeOf(time.Now())
	d.meta.Lock()
	defer d.meta.Unlock()
	a := &d.attr
	a.Ctime = now
	setAccess(a, s)
	set(&a.Mtime, s.Mtime)
	set(&a.Atime, s.Atime)
	if s.MtimeNow {
		a.Mtime = now
	}
	if s.AtimeNow {
		a.Atime = now
	}
	return *a, nil
}

func set[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// adoptAttr makes the attributes of the published file those with which a new version begins, and shows them under the
// node's id.
func (d *draft) adoptAttr(a *client.Attr) {
	d.meta.Lock()
	defer d.meta.Unlock()
	a.ID = d.node
	d.attr = *a
	d.xattrs = maps.Clone(a.Xattrs)
}

// writersNow is a copy of the processes that wrote, the opener first.
func (d *draft) writersNow() []uint32 {
	ds := d.fs.drafts
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return slices.Clone(d.writers)
}

// isWriter reports whether a process opened the draft or wrote to it.
func (d *draft) isWriter(pid uint32) bool {
	return slices.ContainsFunc(d.writersNow(), func(p uint32) bool { return d.fs.procs.SameProcess(p, pid) })
}

func (d *draft) zero(by origin, off, n int64) error {
	d.io.Lock()
	defer d.io.Unlock()
	if err := d.beginChange(by, onWrite); err != nil {
		return err
	}
	d.change.appended, d.activity.inPlace = false, true
	if err := d.body.Zero(off, n); err != nil {
		return d.failWrite(err)
	}
	d.contentChanged()
	return nil
}

// makeDurable does the work of Fsync for a draft.
func (d *draft) makeDurable() error {
	defer d.settlePages()
	d.io.Lock()
	defer d.io.Unlock()
	if d.err != nil {
		return d.err
	}
	d.durable = true
	switch {
	case !d.state.unpublished():
		return d.fs.Sync()
	case d.changeable.Load() && (!d.body.Streaming() || d.body.Size() <= d.fs.config.ChangeMax):
		return d.publish()
	}
	return d.fsync()
}
