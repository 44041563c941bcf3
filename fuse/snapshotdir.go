package fuse

import (
	"context"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// snapshotDirName is a directory that every directory has and none lists. A name in it is a time, and is the directory
// as it was then.
const snapshotDirName = ".snapshot"

// snapshotBit marks the kernel's nodes below .snapshot directories. No inode's id has it. Each name there needs a node
// of its own: the kernel does not say by which name it means an inode, and the same file may be changed under its
// present name.
const snapshotBit = 1 << 63

func inSnapshot(node uint64) bool { return node&snapshotBit != 0 }

// snapshotInos is the lowest inode number below .snapshot directories. All of them fit a double.
const snapshotInos = 1 << 52

// snapshotTimeout is how long the kernel may use names and attributes of a snapshot without asking. They do not change,
// but the collector removes them. ".snapshot/1h" follows the clock in such steps.
const snapshotTimeout = time.Minute

// snapshotNode is a .snapshot directory, or a name below one.
type snapshotNode struct {
	key     snapshotKey
	id      eggs.InodeID
	tree    client.API // the tree as of then; nil for a .snapshot directory, whose names are times
	when    string     // the name of that time
	until   time.Time  // when a time that is relative to now means another one
	lookups uint64     // that the kernel has not forgotten
}

type snapshotKey struct {
	parent uint64 // node
	name   string
}

// snapshotNodes are the nodes below .snapshot directories that the kernel knows.
type snapshotNodes struct {
	mu     sync.Mutex
	last   uint64
	byNode map[uint64]*snapshotNode
	byKey  map[snapshotKey]uint64
}

func (s *snapshotNodes) get(node uint64) *snapshotNode {
	if !inSnapshot(node) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byNode[node]
}

// put counts a lookup of n and returns its node: the one that the kernel has for this name, if that still means the
// same. Nothing is shared between names, since the kernel allows a directory only one name.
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

// stat returns the node's attributes.
func (n *snapshotNode) stat(ctx context.Context) (client.Attr, error) {
	if n.tree == nil {
		return client.Attr{ID: n.id, Mode: 0o555}, nil
	}
	return n.tree.Stat(ctx, n.id)
}

// ino is the inode number that stat(2) shows. It is the same each time a name is looked up, and no inode of now has it.
func (n *snapshotNode) ino() uint64 {
	if n.tree == nil {
		return snapshotInos | eggs.MakeInodeID(eggs.KindNone, n.id.Number()).Ino()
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
	if err == nil {
		f.fillAttr(out, new(vfs.NewAttr(&a, snapshotTimeout)))
		out.Ino, out.Nlink = n.ino(), 1
	}
	return err
}

// lookupSnapshot finds a name below a snapshot node, or the .snapshot directory of an ordinary one.
func (f *fileSystem) lookupSnapshot(ctx context.Context, parent uint64, name string, out *gofuse.EntryOut) error {
	next, err := f.snapshotChild(ctx, parent, name)
	if err != nil {
		return err
	}
	if err := f.fillSnapshot(ctx, &out.Attr, next); err != nil {
		return err
	}
	out.NodeId, out.Generation = f.snapshots.put(next), 1
	out.SetEntryTimeout(snapshotTimeout)
	out.SetAttrTimeout(snapshotTimeout)
	return nil
}

// snapshotChild returns the node of a name, which put has not counted yet.
func (f *fileSystem) snapshotChild(ctx context.Context, parent uint64, name string) (*snapshotNode, error) {
	next := &snapshotNode{key: snapshotKey{parent, name}}
	if !inSnapshot(parent) {
		next.id = f.inode(parent)
		return next, f.vfs.CheckEnter(next.id)
	}
	n := f.snapshots.get(parent)
	switch {
	case n == nil:
		return nil, eggs.Stale
	case n.tree == nil:
		at, relative, err := eggs.ParseTime(name, time.Now())
		if err != nil {
			return nil, eggs.NotExist
		}
		if relative {
			next.until = time.Now().Add(snapshotTimeout)
		}
		next.id, next.tree, next.when = n.id, f.client.At(at), name
		return next, nil
	}
	if err := f.vfs.CheckEnter(n.id); err != nil {
		return nil, err
	}
	e, err := n.tree.Lookup(ctx, n.id, name)
	if err == nil {
		f.vfs.NoteEntry(e.Attr)
	}
	next.id, next.tree, next.when = e.Target, n.tree, n.when
	return next, err
}
