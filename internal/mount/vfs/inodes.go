package vfs

import (
	"cmp"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/pagecache"
)

// inodeTable has one record for each node that is open or has changed, and finds open files by their names.
type inodeTable struct {
	mu          sync.RWMutex
	byNode      map[eggs.InodeID]*inode
	known       *knownNodes          // the lookups of files are counted with mu held
	nodes       *nodes.Table         // its calls of use are made with mu held
	files       map[dentry][]*file   // names.go
	openNames   map[dentry]*openName // open_names.go
	drafts      map[eggs.InodeID]standIn
	pages       pagecache.Cache
	lookedUp    map[*file]*time.Timer // placeholders that have a handle for their lookup, and its end
	open        map[*file]struct{}
	unpublished int // how many of open have something to publish
	// onDiscard is called when accepted changes are dropped, after which an fsync of their node succeeds.
	onDiscard func(node eggs.InodeID)
}

// inode is the record of a node. A node without one is its own and only version, and its cached pages are valid.
type inode struct {
	id      eggs.InodeID
	file    *file        // while it is open for writing, or is changeable and open
	handles int          // of readers, too
	name    *openName    // while there are handles
	version eggs.InodeID // the newest one that this mount has seen; 0: the file has not changed
	first   eggs.InodeID // of the file whose versions it shows; 0: the node itself
	pages   *pagecache.Node

	// These are for lock_overwritten.go.
	readers   int          // handles that cannot write
	locking   int          // those of them that are asking for a lock
	overwrite *lazyReader  // what they read instead of the write-once file that they have opened; may be nil
	closing   int          // readers that have had a close(2), which may have been the last
	declined  eggs.InodeID // the last version that a reader without a lock has kept from being shown

	finished    bool     // its open file began as a published write-once file with content
	standIn     *standIn // may be nil
	unused      bool     // its open file was first published under another id, as after a lost race
	lostMapping error    // why the writes of a mapping were not published at its end
}

// standIn describes the node of a write-once replacement that is neither an open file nor a version. Either it waits
// for its OPEN, or it has lost to a later one or was sent under another id. A lookup may have found it just before it
// ended, and its caller needs the kernel's only retry for itself. So it lasts until the kernel forgets the node.
type standIn struct {
	attr   client.Attr
	at     dentry
	draft  *file       // nil: it has ended
	expiry *time.Timer // of draft
}

func newInodeTable() *inodeTable {
	t := &inodeTable{
		byNode: map[eggs.InodeID]*inode{}, files: map[dentry][]*file{}, openNames: map[dentry]*openName{},
		open: map[*file]struct{}{}, drafts: map[eggs.InodeID]standIn{},
		known:    &knownNodes{byNode: map[eggs.InodeID]*knownNode{}, byName: map[dentry]eggs.InodeID{}},
		lookedUp: map[*file]*time.Timer{}, onDiscard: func(eggs.InodeID) {},
	}
	t.nodes = nodes.New(t.use)
	return t
}

// standIn returns that of a node, or the zero value.
func (t *inodeTable) standIn(node eggs.InodeID) standIn {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n := t.byNode[node]; n != nil && n.standIn != nil {
		return *n.standIn
	}
	return t.drafts[node]
}

// use returns what a node is open for. mu is held.
func (t *inodeTable) use(node eggs.InodeID) nodes.Use {
	switch n := t.byNode[node]; {
	case t.drafts[node].draft != nil:
		return nodes.Waiting
	case n == nil || n.file == nil && n.handles == 0:
		return nodes.Unused
	case n.file == nil || !n.file.hasName() && nodes.IsTwin(node):
		return nodes.Taken
	case nodes.IsTwin(node) && n.file.hasOverwrittenBase():
		return nodes.Overwritten
	case n.file.state.unpublished():
		return nodes.Written
	}
	return nodes.Writable
}

// twinFile returns the open file of a node's writers, if they have a twin, or nil.
func (t *inodeTable) twinFile(node eggs.InodeID) *file {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.fileLocked(t.nodes.Twin(nodes.Base(node), true))
}

// nodeOf is the first version of a file, which identifies it. It is also the file's node, unless another is assigned.
func nodeOf(a *client.Attr) eggs.InodeID { return cmp.Or(a.First, a.ID) }

// idOf returns the id of a, or 0 if it is nil.
func idOf(a *client.Attr) eggs.InodeID {
	if a == nil {
		return 0
	}
	return a.ID
}

// firstOf returns the first version of the file that a node shows.
func (t *inodeTable) firstOf(node eggs.InodeID) eggs.InodeID {
	return cmp.Or(t.get(node).first, nodes.Base(node))
}

// assign makes n the node of a file until the kernel forgets it. mu is held.
func (t *inodeTable) assign(first eggs.InodeID, n *inode) {
	t.unassign(n)
	t.nodes.Assign(first, n.id)
	if n.first = 0; n.id != first {
		n.first = first
	}
}

func (t *inodeTable) unassign(n *inode) {
	if t.nodes.Of(n.first) == n.id {
		t.nodes.Assign(n.first, n.first)
	}
}

// record returns the record of a node, and creates it if necessary. mu is held.
func (t *inodeTable) record(node eggs.InodeID) *inode {
	n := t.byNode[node]
	if n == nil {
		n = &inode{id: node, pages: t.pages.NewNode(node)}
		t.byNode[node] = n
	}
	return n
}

// prune deletes a record that has nothing to remember, or whose node and pages the kernel has forgotten. mu is held.
func (t *inodeTable) prune(n *inode) {
	if n.file != nil || n.handles > 0 || t.byNode[n.id] != n {
		return
	}
	forgotten := t.known.info(n.id).lookups == 0
	if forgotten || n.version == 0 && n.first == 0 && n.standIn == nil && n.pages.Valid() {
		t.unassign(n)
		delete(t.byNode, n.id)
	}
}

// get returns a copy of a node's record, or the zero value.
func (t *inodeTable) get(node eggs.InodeID) inode {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n := t.byNode[node]; n != nil {
		return *n
	}
	return inode{}
}

// file returns the open file of a node, or nil.
func (t *inodeTable) file(node eggs.InodeID) *file { return t.get(node).file }

func (t *inodeTable) fileLocked(node eggs.InodeID) *file {
	if n := t.byNode[node]; n != nil {
		return n.file
	}
	return nil
}

// retain counts one more handle in the open file of a node, if there is one.
func (t *inodeTable) retain(node eggs.InodeID) *file {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.fileLocked(node)
	if f != nil {
		f.handles++
	}
	return f
}

// insert makes f the open file of its node. mu is held.
func (t *inodeTable) insert(f *file) {
	f.inode = t.record(f.node)
	f.inode.file, t.open[f] = f, struct{}{}
	delete(t.drafts, f.node)
	f.inode.standIn = nil
	f.inode.finished = false
	f.pages = f.inode.pages
	f.pages.Opened()
	if f.state.unpublished() {
		t.unpublished++
	}
	// Only the versions that are on their way. An earlier one may be of a file that another mount has renamed.
	for _, x := range t.files[f.at] {
		if x.own.sending != 0 {
			f.own.add(x.own.sending)
		}
	}
	if f.hasName() {
		t.files[f.at] = append(t.files[f.at], f)
	}
}

// remove counts one handle less in an open file, and reports whether that has ended it. Its io is held.
func (t *inodeTable) remove(f *file) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f.handles--
	if f.handles > 0 || f.ended {
		return false
	}
	if s := f.claim.Now(); f.err != nil || f.state.unpublished() && (s.HasName() || s.IsOrphan()) {
		t.onDiscard(f.node)
	}
	if f.isChangeable() {
		f.inode.noteClosed(f)
	}
	f.ended = true
	t.setState(f, clean)
	t.removeDentry(f) // its claim stays, so that a listing that began earlier shows the file
	delete(t.open, f)
	f.inode.file = nil
	if (f.id == 0 || f.inode.unused) && f.claim.Now().Taken && !f.isChangeable() {
		f.inode.standIn = &standIn{attr: f.currentAttr(), at: f.at}
	}
	t.prune(f.inode)
	return true
}

// noteClosed keeps what the node needs after the last handle of its changeable file. mu is held, and the file's io.
func (n *inode) noteClosed(f *file) {
	n.pages.Closed(f.id != 0, f.state.unpublished() || f.err != nil)
	needsRecord := f.id != f.node || n.version != 0 || n.first != 0 || n.pages.Stale()
	if f.id != 0 && needsRecord {
		n.version = f.id
	}
}

// all lists the open files.
func (t *inodeTable) all() []*file { return t.where(func(*file) bool { return true }) }

// where lists some open files. match is called with mu held.
func (t *inodeTable) where(match func(*file) bool) (list []*file) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for f := range t.open {
		if match(f) {
			list = append(list, f)
		}
	}
	return list
}

// versionOf returns the version that a node without an open file shows.
func (t *inodeTable) versionOf(node eggs.InodeID) eggs.InodeID {
	if draft := t.standIn(node).draft; draft != nil {
		return draft.replaced
	}
	n := t.get(node)
	if n.overwrite != nil {
		return n.overwrite.id
	}
	return cmp.Or(n.version, nodes.Base(node))
}

// setVersion records the version that the kernel is about to be told of. It reports whether the version is new, and the
// node is open only for reading as a write-once file.
func (t *inodeTable) setVersion(node, id eggs.InodeID) (staleReaders bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.setVersionLocked(node, id)
}

func (t *inodeTable) setVersionLocked(node, id eggs.InodeID) (staleReaders bool) {
	if node == id && t.byNode[node] == nil {
		return false
	}
	n := t.record(node)
	defer t.prune(n)
	if cmp.Or(n.version, nodes.Base(node)) == id {
		return false
	}
	n.version = id
	if n.file == nil || n.file.id != id {
		n.pages.Outdated()
	}
	return n.file == nil && n.handles > 0
}

// show is setVersion for the answer to a lookup. It chooses the node and counts the answer in the same step, so that a
// FORGET of earlier answers cannot delete the record. It returns 0 if that node is open at another version of a
// changeable file, as when a FORGET has undone a fork since the caller's onLookup.
func (t *inodeTable) show(version *client.Attr, at, shown dentry, twin eggs.InodeID) (
	node eggs.InodeID, staleReaders bool,
) {
	t.mu.Lock()
	defer t.mu.Unlock()
	node = cmp.Or(twin, t.nodes.Of(nodeOf(version)))
	if f := t.fileLocked(node); f != nil && f.isChangeable() && f.id != version.ID {
		return 0, false
	}
	if n := t.byNode[version.ID]; n != nil && n.standIn != nil { // an undelete has given it a name after all
		n.standIn = nil
		n.pages.Outdated()
	}
	t.known.count(node, FileType(node, version), at, shown)
	return node, t.setVersionLocked(node, version.ID)
}

// countLookup counts the answer to a lookup that found an open file, which may have ended since.
func (t *inodeTable) countLookup(f *file) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var published dentry
	if f.id != 0 {
		published = f.at
	}
	t.known.count(f.node, FileType(f.node, nil), published, f.fs.viaOf(f.at))
	t.known.update(f.node, func(n *knownNode) { n.opened = true })
	if t.byNode[f.node] == nil {
		t.byNode[f.node] = f.inode
	}
}

// forget subtracts lookups. After the last one the kernel has neither the node nor its pages.
func (t *inodeTable) forget(node eggs.InodeID, lookups uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.known.forget(node, lookups)
	if n := t.byNode[node]; n != nil {
		t.prune(n)
	}
}
