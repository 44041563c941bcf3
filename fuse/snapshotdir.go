package fuse

import (
	"context"
	"strings"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/mount/snapshots"
	"eggsfs/internal/mount/vfs"
)

// snapshotDirName is a directory that every directory has and none lists. A name in it is a past time or a named
// snapshot, and is the directory as it was then. An entry that is stored under this name, as S3 allows, takes its
// place, so that it can be read, renamed and removed. A mount never creates such an entry.
const snapshotDirName = fileattr.SnapshotDir

// isAbsent reports whether the result of a lookup says that no entry is stored. Kind Stale is for a removed directory,
// which still has a past.
func isAbsent(e *vfs.Entry, err error) bool {
	kind := eggs.KindOf(err)
	return err == nil && e.ID == 0 || kind == eggs.NotExist || kind == eggs.Stale
}

// removalStatus is the status of a request that removes or renames a name. A .snapshot directory exists without being
// stored, and is read-only.
func removalStatus(name string, err error) gofuse.Status {
	if name == snapshotDirName && eggs.KindOf(err) == eggs.NotExist {
		return gofuse.EROFS
	}
	return statusOf(err)
}

// snapshotBit marks the kernel's nodes below .snapshot directories. No inode's id has it. Each name there needs a node
// of its own: the kernel does not say by which name it means an inode, and the same file may be changed under its
// present name.
const snapshotBit = 1 << 63

// inSnapshot reports whether a node is one of snapshotNodes. In a mount of a named snapshot all are.
func (f *fileSystem) inSnapshot(node uint64) bool {
	return node&snapshotBit != 0 || f.snapshots.root != nil
}

// snapshotInos is the lowest inode number below .snapshot directories. All of them fit a double.
const snapshotInos = 1 << 52

// snapshotTimeout is how long the kernel may use names and attributes of a snapshot without asking. They do not change,
// but the collector removes them. ".snapshot/1h" follows the clock in such steps.
const snapshotTimeout = snapshots.CacheTime

// snapshotNode is a .snapshot directory, or a name below one.
type snapshotNode struct {
	key       snapshotKey
	id        eggs.InodeID
	parentIno uint64     // the inode number of ".."
	tree      client.API // the tree as of then; nil for a .snapshot directory
	lookups   uint64     // that the kernel has not forgotten

	// Of a past time.
	at       eggs.Time
	parentID eggs.InodeID // the directory that had this name; 0 for the time itself
	when     string       // its name
	until    time.Time    // when a time that is relative to now means another one

	// Of a named snapshot.
	view    *snapshots.View
	attr    *client.Attr // nil for the mount point
	mounted bool         // the snapshot is all that the mount shows
}

// snapshotKey is a name in a directory. For a file of a named snapshot it is the file instead, so that all its names
// share pages and locks.
type snapshotKey struct {
	parent   uint64 // node
	name     string
	snapshot snapshots.ID
	file     eggs.InodeID
}

// snapshotNodes are the nodes below .snapshot directories that the kernel knows.
type snapshotNodes struct {
	root   *snapshotNode // the mount point, in a mount of a named snapshot
	listed listedFiles

	mu     sync.Mutex
	last   uint64
	byNode map[uint64]*snapshotNode
	byKey  map[snapshotKey]uint64
}

func (s *snapshotNodes) get(node uint64) *snapshotNode {
	if node&snapshotBit == 0 {
		return s.root
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byNode[node]
}

// of returns the nodes of a named snapshot.
func (s *snapshotNodes) of(id snapshots.ID) (nodes []uint64) {
	if s.root != nil {
		nodes = append(nodes, gofuse.FUSE_ROOT_ID)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, n := range s.byNode {
		if n.key.snapshot == id {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// put counts a lookup of n and returns its node: the one that the kernel has for its key, if that still means the
// same. No directory is shared between names, since the kernel allows it only one.
func (s *snapshotNodes) put(n *snapshotNode) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	node := s.byKey[n.key]
	old := s.byNode[node]
	if old != nil && old.id == n.id && (old.until.IsZero() || time.Now().Before(old.until)) {
		old.lookups++
		return node
	}
	if s.byNode == nil {
		s.byNode, s.byKey = map[uint64]*snapshotNode{}, map[snapshotKey]uint64{}
	}
	s.last++
	node = snapshotBit | s.last
	n.lookups = 1
	s.byNode[node], s.byKey[n.key] = n, node
	return node
}

func (s *snapshotNodes) addLookups(node, lookups uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.byNode[node]
	if n != nil {
		n.lookups += lookups
	}
	return n != nil
}

func (s *snapshotNodes) forget(node, lookups uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.byNode[node]
	if n == nil {
		return
	}
	if n.lookups -= min(lookups, n.lookups); n.lookups > 0 {
		return
	}
	delete(s.byNode, node)
	if s.byKey[n.key] == node {
		delete(s.byKey, n.key)
	}
}

// use fails with Kind Stale if the node is of a named snapshot that has been removed.
func (n *snapshotNode) use(ctx context.Context) error {
	if n.view == nil {
		return nil
	}
	return n.view.Use(ctx)
}

// stat returns the node's attributes.
func (n *snapshotNode) stat(ctx context.Context) (client.Attr, error) {
	switch err := n.use(ctx); {
	case err != nil:
		return client.Attr{}, err
	case n.tree == nil:
		return client.Attr{ID: n.id, Mode: 0o555}, nil
	case n.attr != nil:
		return *n.attr, nil
	}
	return n.tree.Stat(ctx, n.id)
}

// ino is the inode number that stat(2) shows. It is the same each time a name is looked up, and on every mount. No
// other inode of the mount's live tree has it.
//
// In a named snapshot files need their own numbers, too: they may have other attributes and link counts in another
// one, and tar(1) would store them as links of each other. The salt keeps the kind, and distinct inodes distinct.
func (n *snapshotNode) ino() uint64 {
	switch {
	case n.tree == nil:
		return snapshotInos | eggs.MakeInodeID(eggs.KindNone, n.id.Number()).Ino()
	case n.mounted: // incremental backups recognize unchanged files by their numbers
		return n.id.Ino()
	case n.view != nil:
		return snapshotInos | (n.id.Ino() ^ n.view.Salt<<2%snapshotInos)
	}
	return snapshotIno(n.id, n.when)
}

// snapshotIno is the inode number of an inode below the name of a time. A directory has other entries at another time,
// and so needs another number: diff(1) and cp(1) take two directories with one number for the same. The id of a file
// means the same content at all times.
func snapshotIno(id eggs.InodeID, when string) uint64 {
	if id.IsDir() {
		id ^= eggs.InodeID(eggs.NameHash(when) % (snapshotInos >> 2)) // it changes the number, and keeps the kind
	}
	return snapshotInos | id.Ino()
}

// fillSnapshot fetches and encodes the attributes of a node.
func (f *fileSystem) fillSnapshot(ctx context.Context, out *gofuse.Attr, n *snapshotNode) error {
	a, err := n.stat(ctx)
	if err != nil {
		return err
	}
	f.encodeSnapshot(out, n, &a)
	return nil
}

func (f *fileSystem) encodeSnapshot(out *gofuse.Attr, n *snapshotNode, a *client.Attr) {
	f.fillAttr(out, new(vfs.NewAttr(a, snapshotTimeout)))
	if out.Ino = n.ino(); n.view == nil {
		out.Nlink = 1 // a past time has only the present count
	}
}

// replySnapshot encodes the answer to a lookup that has found a node, and counts it.
func (f *fileSystem) replySnapshot(ctx context.Context, out *gofuse.EntryOut, n *snapshotNode) error {
	a, err := n.stat(ctx)
	if err != nil {
		return err
	}
	f.replySnapshotAttr(out, n, &a, snapshotTimeout)
	return nil
}

// replySnapshotAttr is replySnapshot for attributes that are at hand, and valid for the time left.
func (f *fileSystem) replySnapshotAttr(out *gofuse.EntryOut, n *snapshotNode, a *client.Attr, left time.Duration) {
	f.encodeSnapshot(&out.Attr, n, a)
	out.NodeId, out.Generation = f.snapshots.put(n), 1
	f.volumes.note(f.inode(out.NodeId), a.Volume)
	out.SetEntryTimeout(left)
	out.SetAttrTimeout(left)
}

// lookupSnapshot finds a name below a snapshot node, or the .snapshot directory of an ordinary one.
func (f *fileSystem) lookupSnapshot(ctx context.Context, in *gofuse.InHeader, name string, out *gofuse.EntryOut) error {
	var next *snapshotNode
	var err error
	switch n := f.snapshots.get(in.NodeId); {
	case !f.inSnapshot(in.NodeId):
		dir := f.inode(in.NodeId)
		next = &snapshotNode{key: snapshotKey{parent: in.NodeId, name: name}, id: dir, parentIno: dir.Ino()}
		defer out.SetEntryTimeout(f.config.fixedDirTimeout()) // another client may store an entry under this name
	case n == nil:
		err = eggs.Stale
	case n.tree == nil && eggs.IsSnapshotName(name):
		next, err = f.namedSnapshot(ctx, in, n, name)
		defer out.SetEntryTimeout(0) // see snapshots.Finder.Find
	case n.tree == nil:
		next, err = f.pastTime(n, in.NodeId, name)
	default:
		return f.replyBelow(ctx, in, n, name, out)
	}
	if err != nil {
		return err
	}
	return f.replySnapshot(ctx, out, next)
}

// replyBelow is lookupSnapshot in a directory of a past time or a named snapshot.
func (f *fileSystem) replyBelow(
	ctx context.Context, in *gofuse.InHeader, dir *snapshotNode, name string, out *gofuse.EntryOut,
) (err error) {
	e, age, listed := f.snapshots.listed.take(in.NodeId, name)
	if listed {
		err = f.vfs.CheckEnter(dir.id)
	} else {
		e, err = f.lookupBelow(ctx, dir, name)
	}
	limit, err := f.checkPastLookup(ctx, in, name, e.Attr, err)
	if dir.view != nil && eggs.KindOf(err) == eggs.NotExist {
		out.SetEntryTimeout(snapshotTimeout) // node 0 says that the name is absent
		return nil
	}
	if err == nil {
		f.replySnapshotAttr(out, dir.child(in.NodeId, &e), e.Attr, snapshotTimeout-age)
		out.SetEntryTimeout(min(limit, snapshotTimeout-age))
	}
	return err
}

// pastTime returns the node of a time in the .snapshot directory dir, which the kernel knows as node.
func (f *fileSystem) pastTime(dir *snapshotNode, node uint64, name string) (*snapshotNode, error) {
	at, relative, err := eggs.ParseTime(strings.TrimSuffix(name, fileattr.PartialSuffix), time.Now())
	if err != nil {
		return nil, eggs.NotExist
	}
	n := &snapshotNode{
		key: snapshotKey{parent: node, name: name}, id: dir.id, parentIno: dir.ino(),
		tree: f.client.At(at), at: at, when: name,
	}
	if relative {
		n.until = time.Now().Add(snapshotTimeout)
	}
	return n, nil
}

// lookupBelow finds a name in a directory of a past time or a named snapshot.
func (f *fileSystem) lookupBelow(ctx context.Context, dir *snapshotNode, name string) (client.Entry, error) {
	if err := f.vfs.CheckEnter(dir.id); err != nil {
		return client.Entry{}, err
	}
	if err := dir.use(ctx); err != nil {
		return client.Entry{}, err
	}
	e, err := dir.tree.Lookup(ctx, dir.id, name)
	if err == nil {
		f.vfs.NoteEntry(e.Attr)
	}
	return e, err
}

// child returns the node of an entry of the directory n, which the kernel knows as node.
func (n *snapshotNode) child(node uint64, e *client.Entry) *snapshotNode {
	c := &snapshotNode{
		key: snapshotKey{parent: node, name: e.Name}, id: e.Target, parentIno: n.ino(),
		tree: n.tree, at: n.at, parentID: n.id, when: n.when, view: n.view, mounted: n.mounted,
	}
	if n.view != nil {
		if !e.Target.IsDir() {
			c.key = snapshotKey{file: e.Target}
		}
		c.key.snapshot, c.attr = n.view.ID, new(*e.Attr) // a copy, or one node would keep a whole page in memory
	}
	return c
}
