package eggsfs

import (
	"context"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// MakeSnapshot creates a named snapshot of the tree below a directory. It copies nothing, and retains contents and
// attributes until it is removed or expires. The name begins with a letter; see [eggs.CheckSnapshotName].
func (f *FS) MakeSnapshot(dir, name string, o client.SnapshotOptions) (client.NamedSnapshot, error) {
	var s client.NamedSnapshot
	c, id, err := f.liveDir(dir)
	if err == nil {
		s, err = c.MakeSnapshot(f.ctx, id, name, o)
	}
	return s, f.fail("makesnapshot", dir, err)
}

// Snapshots lists the named snapshots that contain an existing directory, from the oldest: its own, and those of the
// directories that were above it. Of several with one name it lists the nearest.
func (f *FS) Snapshots(dir string) ([]client.NamedSnapshot, error) {
	var all []client.NamedSnapshot
	c, id, err := f.liveDir(dir)
	if err == nil {
		all, err = c.SnapshotsContaining(f.ctx, id)
	}
	return all, f.fail("snapshots", dir, err)
}

// RemoveSnapshot removes a named snapshot of the directory itself, never one of a directory above it. A removed
// directory is known by its last name.
func (f *FS) RemoveSnapshot(dir, name string) error {
	return f.fail("removesnapshot", dir, f.removeSnapshot(dir, name))
}

func (f *FS) removeSnapshot(dir, name string) error {
	c, err := f.live(dir)
	if err != nil {
		return err
	}
	s, below, err := c.FindSnapshot(f.ctx, f.full(dir), name)
	if err != nil {
		return err
	}
	if below != "/" {
		return eggs.E("", eggs.NotExist, "the snapshot "+name+" belongs to a directory above it")
	}
	return c.RemoveSnapshot(f.ctx, s)
}

// AtSnapshot returns the tree below a directory as a named snapshot has it: that of the directory, or of the nearest
// one above it. The directory may have been removed since. Names are relative to it, as after [FS.Sub].
//
// The tree can only be read. A symlink that leads out of the snapshot is dangling. Once the snapshot is removed, calls
// fail with [eggs.Stale].
func (f *FS) AtSnapshot(dir, name string) (*FS, error) {
	view, err := f.atSnapshot(dir, name)
	return view, f.fail("atsnapshot", dir, err)
}

func (f *FS) atSnapshot(dir, name string) (*FS, error) {
	c, err := f.live(dir)
	if err != nil {
		return nil, err
	}
	tree, err := c.AtSnapshot(f.ctx, f.full(dir), name)
	if err != nil {
		return nil, err
	}
	view := &FS{c: tree, ctx: f.ctx}
	root, err := view.eval(f.full(dir))
	if err != nil {
		return nil, err
	}
	a, err := tree.Walk(f.ctx, root)
	if err != nil {
		return nil, err
	}
	if !a.ID.IsDir() {
		return nil, eggs.NotDir
	}
	view.root = strings.TrimPrefix(root, "/")
	return view, nil
}

// realPather is a named snapshot. It resolves symlinks itself, since the directories above it are not in it.
type realPather interface {
	RealPath(ctx context.Context, path string) (string, error)
}

// live returns the client for a call about the snapshots of a directory.
func (f *FS) live(dir string) (*client.Client, error) {
	c, ok := f.c.(*client.Client)
	if !ok {
		return nil, eggs.E("", eggs.ReadOnly, "snapshots belong to the present tree")
	}
	return c, check(dir)
}

// liveDir is live for a directory that must exist.
func (f *FS) liveDir(dir string) (*client.Client, eggs.InodeID, error) {
	c, err := f.live(dir)
	if err != nil {
		return nil, 0, err
	}
	a, err := f.find(dir, true)
	if err == nil && !a.ID.IsDir() {
		err = eggs.NotDir
	}
	return c, a.ID, err
}
