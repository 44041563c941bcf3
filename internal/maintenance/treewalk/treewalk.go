// Package treewalk visits directory trees in bounded memory.
//
//   - Walker visits each entry of the live tree, and optionally what its snapshots keep: depth-first, or concurrently.
//     It skips a directory that is removed meanwhile.
//   - Parallel visits the live tree or a view of it page by page, several directories at a time.
//   - Workers schedules both, and walks that recurse by themselves. Each worker holds a page of entries for each level.
//   - ReadAhead speeds up a walk that must keep its order.
//   - Levels schedules the directories of a comparison of two trees.
//
// The tree may change during a walk. An entry that is renamed may be visited twice or not at all.
package treewalk

import (
	"context"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
)

// pageSize is how many entries are requested at a time.
const pageSize = 1000

// Entry is a file, symlink or directory that a walk found.
type Entry struct {
	ID       eggs.InodeID
	Dir      eggs.InodeID // the directory that has the entry
	Name     string       // in Dir; may be empty if Anchor is set
	Path     string
	Attr     *client.Attr // set for snapshots and links, and with Walker.Attrs unless the inode was removed meanwhile
	Snapshot bool         // the entry is deleted or replaced, and only a snapshot keeps its inode

	// Since is when the edge began that owns ID: in Anchor if that is set, else in Dir. It is 0 for an anchor's current
	// version that was found through a link.
	Since eggs.Time

	ObjectLock eggs.ObjectLock

	// Of a version of a file with hard links, which is visited once for each of its names. ID is never a stub.
	Anchor eggs.InodeID
	Stub   eggs.InodeID // identifies the name; 0: see Walker.Unnamed
	Ended  bool         // the name is removed, but the anchor still counts it: ID is the file's current version
}

// Walker holds the options of a walk.
type Walker struct {
	Client    *client.Client
	Attrs     bool // read the attributes of current entries
	Snapshots bool // also visit deleted and replaced files, and removed directories
	Workers   int  // goroutines besides the caller's. With any, Visit is called concurrently, also for one file's links
	// Visit is called for each entry, for a directory before its entries. An error ends the walk, so it must not return
	// Kind NotExist for an entry that is merely gone.
	Visit func(Entry) error
}

// Below visits everything below a directory. Current entries come before snapshots, so that a file that is deleted
// meanwhile is not missed.
func (w Walker) Below(ctx context.Context, dir eggs.InodeID, path string) error {
	return NewWorkers(w.Workers).Run(ctx, func(ctx context.Context, g *Group) error {
		return w.below(ctx, g, dir, path)
	})
}

func (w Walker) below(ctx context.Context, g *Group, dir eggs.InodeID, path string) error {
	prefix := strings.TrimSuffix(path, "/") + "/"
	for page, err := range client.EntryPages(ctx, w.Client, dir, pageSize, w.Attrs) {
		if w.Snapshots && eggs.KindOf(err) == eggs.NotExist {
			break // a removed directory has only snapshots
		}
		for i := 0; err == nil && i < len(page); i++ {
			e := page[i]
			found := Entry{
				ID: e.Target, Dir: dir, Name: e.Name, Path: prefix + e.Name, Attr: e.Attr, Since: e.Time,
				ObjectLock: e.ObjectLock,
			}
			err = w.start(ctx, g, found, e.Anchor)
		}
		if err != nil {
			return err
		}
	}
	if !w.Snapshots {
		return nil
	}
	return w.Client.Past(ctx, dir, func(versions []client.Version) error {
		path := prefix + versions[0].Name
		past := slices.DeleteFunc(versions, func(v client.Version) bool { return v.To == 0 })
		return w.versions(ctx, g, dir, path, past)
	})
}

// Versions visits those versions of a name in dir for which Keeps is true, and everything below them.
func (w Walker) Versions(ctx context.Context, dir eggs.InodeID, path string, versions []client.Version) error {
	return NewWorkers(w.Workers).Run(ctx, func(ctx context.Context, g *Group) error {
		return w.versions(ctx, g, dir, path, versions)
	})
}

func (w Walker) versions(ctx context.Context, g *Group, dir eggs.InodeID, path string, all []client.Version) error {
	for _, v := range all {
		if Keeps(dir, v) {
			e := Entry{
				ID: v.Target, Dir: dir, Name: v.Name, Path: path, Attr: v.Attr, Snapshot: v.To != 0, Since: v.From,
				ObjectLock: v.ObjectLock,
			}
			if err := w.start(ctx, g, e, v.Anchor); err != nil {
				return err
			}
		}
	}
	return nil
}

// Keeps reports whether a version of a name in dir is current, or is the snapshot that keeps its inode. Other versions
// refer to something that was renamed, restored or collected.
func Keeps(dir eggs.InodeID, v client.Version) bool {
	switch {
	case v.To == 0:
		return true
	case v.Attr == nil:
		return false
	case v.Target.IsDir():
		return v.Attr.Removed && v.Attr.LastOwner == dir && v.Attr.LastTime == v.From
	}
	return v.Owned
}

// start has the target of a name visited, and everything below it. anchor is 0 unless the name is a hard link.
func (w Walker) start(ctx context.Context, g *Group, e Entry, anchor eggs.InodeID) error {
	return g.Go(bug.Task(ctx, func() error {
		if anchor != 0 {
			return w.link(ctx, e, anchor)
		}
		if err := w.Visit(e); err != nil || !e.ID.IsDir() {
			return err
		}
		return unlessGone(w.below(ctx, g, e.ID, e.Path)) // it may have been removed or collected meanwhile
	}))
}
