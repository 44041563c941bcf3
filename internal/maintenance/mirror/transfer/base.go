package transfer

import (
	"context"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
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

// findCopy returns the file at a path of ReplicaBase if it is the copy of a file of SourceBase, and otherwise nil.
func (c *Content) findCopy(ctx context.Context, path string, original eggs.InodeID) (*client.Attr, error) {
	base, err := c.findInBase(ctx, path)
	if err != nil || base == nil || base.ID.Kind() != eggs.KindFile || slices.Contains(c.cfg.Outdated, original) {
		return nil, err
	}
	was, err := c.cfg.SourceBase.View.Stat(ctx, original)
	if err != nil || was.Size != base.Size || was.Mtime != base.Mtime {
		return nil, err
	}
	return base, nil
}

// copyFromBase copies a file whose inode SourceBase has at a path. It returns nil if ReplicaBase has something else.
func (c *Content) copyFromBase(ctx context.Context, f *treesync.File, path string, o client.CreateOptions, crc uint32) (
	client.Writer, error,
) {
	base, err := c.findCopy(ctx, path, f.Source.ID)
	if base == nil {
		return nil, err
	}
	if have, err := treesync.Checksum(ctx, c.cfg.Replica, base); err != nil || have != crc {
		return nil, err
	}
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
	case same && c.cfg.Resync:
		err := c.probe(ctx, have)
		if isLoss(err) {
			return false, nil
		}
		return err == nil, err
	case !same || sameInode || c.cfg.SourceBase.Root == 0:
		return same, err
	}
	// If the base's file looks the same, this may be that one, or a copy that a restore has made of it.
	base, err := c.findInBase(ctx, f.Path)
	if err != nil || base == nil || base.ID.Kind() != eggs.KindFile || base.Size != want.Size {
		return err == nil, err
	}
	if base.Mtime != want.Mtime {
		return true, nil
	}
	same, err := c.hasChecksum(ctx, base, crc)
	return !same && err == nil, err
}

// probe reads one byte of each span of a file of the replica. After a restore from a backup the checksum proves too
// little: the blocks may have been erased since. It takes the last byte, which starts no read-ahead.
func (c *Content) probe(ctx context.Context, file *client.Attr) error {
	r, err := c.cfg.Replica.Open(ctx, file.ID)
	if err != nil {
		return err
	}
	defer r.Close()
	for s, err := range treesync.Spans(ctx, c.cfg.Replica, file) {
		if err != nil {
			return err
		}
		if len(s.Locations) > 0 {
			if n, err := r.ReadAt(make([]byte, 1), int64(s.Offset+s.Size-1)); n == 0 {
				return err
			}
		}
	}
	return nil
}

// hasChecksum reports whether a file of the replica has a CRC. A damaged one has none.
func (c *Content) hasChecksum(ctx context.Context, file *client.Attr, crc uint32) (bool, error) {
	have, err := treesync.Checksum(ctx, c.cfg.Replica, file)
	if isLoss(err) {
		return false, nil
	}
	return err == nil && have == crc, err
}
