package transfer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
)

// cachedDirs bounds Content.dirs. Files arrive in the order of their paths, so few are in use at a time.
const cachedDirs = 1024

// findInBase returns what ReplicaBase has at a path, or nil.
func (c *Content) findInBase(ctx context.Context, path string) (*client.Attr, error) {
	dir, name := c.cfg.ReplicaBase.Root, path
	if slash := strings.LastIndexByte(path, '/'); slash >= 0 {
		var cached bool
		if dir, cached = c.dirs.Get(path[:slash]); !cached {
			parent, err := c.findInBase(ctx, path[:slash])
			if err != nil || parent == nil {
				return nil, err
			}
			dir = parent.ID
			c.dirs.Add(path[:slash], dir)
		}
		name = path[slash+1:]
	}
	if !dir.IsDir() {
		return nil, nil
	}
	e, err := c.cfg.ReplicaBase.View.Lookup(ctx, dir, name)
	if eggs.KindOf(err) == eggs.NotExist {
		return nil, nil
	}
	return e.Attr, err
}

// findCopy returns the file at a path of ReplicaBase if it is an intact copy of a file of SourceBase, or else nil.
func (c *Content) findCopy(ctx context.Context, path string, original eggs.InodeID) (*client.Attr, error) {
	base, err := c.findInBase(ctx, path)
	if err != nil || base == nil || base.ID.Kind() != eggs.KindFile || slices.Contains(c.cfg.Outdated, original) {
		return nil, err
	}
	was, err := c.cfg.SourceBase.View.Stat(ctx, original)
	if err != nil || was.Size != base.Size || was.Mtime != base.Mtime {
		return nil, err
	}
	if lost, err := c.cfg.Lost.IsLost(ctx, base); lost || err != nil {
		return nil, err
	}
	return base, nil
}

// fromSameInode copies a file whose inode SourceBase has. It returns nil for any other, and if ReplicaBase lacks it.
func (c *Content) fromSameInode(ctx context.Context, j *job) (client.Writer, error) {
	isInBase := j.Kind == treesync.Renamed || j.KeepsInode()
	if !c.hasBase() || !isInBase || j.Source.Size == 0 {
		return nil, nil
	}
	base, err := c.findCopy(ctx, cmp.Or(j.OldPath, j.Path), j.Source.ID)
	if base == nil {
		return nil, err
	}
	return c.copyWhole(ctx, j, base)
}

// copyWhole copies a file of the replica. It returns nil if that has another checksum.
func (c *Content) copyWhole(ctx context.Context, f *job, base *client.Attr) (client.Writer, error) {
	if have, err := treesync.Checksum(ctx, c.cfg.Replica, base); err != nil || have != f.crc {
		return nil, err
	}
	o := f.options
	o.Copy.NoAtime = true
	o.Copy.Exact = base.Size <= share.MinCopy // or renamed small files would need their space twice

	rewritten := base.Size // spans that are less safe than the directory asks for cannot be shared
	if base.Size > share.MinVersion {
		all := share.Range{Size: base.Size}
		extents, _, err := c.cfg.Replica.FindExtents(ctx, &share.Source{ID: base.ID}, all, f.Dir)
		if err != nil {
			return nil, err
		}
		rewritten -= sizeOf(extents)
	}
	w, err := c.withMemory(ctx, rewritten, func() (client.Writer, error) {
		return c.cfg.Replica.CreateCopy(ctx, base, f.Dir, f.Name, o)
	})
	if err == nil {
		c.shared.Add(f.Source.Room())
	}
	return w, err
}

func sizeOf(extents []share.Extent) (n int64) {
	for _, x := range extents {
		n += x.Size
	}
	return n
}

// HasContent implements treesync.Recognizer. It recognizes the copy of an inode that has stayed at its path, and a file
// that an interrupted attempt at this round has written.
func (c *Content) HasContent(ctx context.Context, f *treesync.File) (bool, error) {
	if lost, err := c.cfg.Lost.IsLost(ctx, f.Replaces); lost || err != nil {
		return false, ignoreLoss(err)
	}
	same, err := c.recognize(ctx, f)
	if same && !f.KeepsInode() {
		err = c.noteWritten(ctx, f)
	}
	return same, err
}

func (c *Content) recognize(ctx context.Context, f *treesync.File) (bool, error) {
	have, want := f.Replaces, f.Source
	if want.Size == 0 {
		return true, nil
	}
	var sameInode bool
	if c.cfg.SourceBase.Root != 0 && f.KeepsInode() {
		base, err := c.findCopy(ctx, f.Path, want.ID)
		if err != nil {
			return false, err
		}
		sameInode = base != nil
	}
	if !sameInode && have.Mtime != want.Mtime {
		return false, nil
	}
	crc, _, err := c.inspect(ctx, f)
	if err != nil {
		return false, err
	}
	switch same, err := c.hasChecksum(ctx, have, crc); {
	case same && c.cfg.Prober != nil:
		err := c.cfg.Prober.Probe(ctx, have)
		return err == nil, ignoreLoss(err)
	case !same || sameInode || c.cfg.SourceBase.Root == 0:
		return same, err
	}
	// If the base's file looks the same, this may be that one, or a copy that a restore has made of it.
	base, err := c.findInBase(ctx, f.Path)
	if err != nil || base == nil || base.ID.Kind() != eggs.KindFile || base.Size != want.Size {
		return err == nil, err
	}
	if lost, err := c.cfg.Lost.IsLost(ctx, base); lost || err != nil || base.Mtime != want.Mtime {
		return err == nil, err
	}
	same, err := c.hasChecksum(ctx, base, crc)
	return !same && err == nil, err
}

// hasChecksum reports whether a file of the replica has a CRC. A damaged one has none.
func (c *Content) hasChecksum(ctx context.Context, file *client.Attr, crc uint32) (bool, error) {
	have, err := treesync.Checksum(ctx, c.cfg.Replica, file)
	if errkind.IsLoss(err) {
		return false, nil
	}
	return err == nil && have == crc, err
}
