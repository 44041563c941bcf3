package transfer

import (
	"context"

	"eggsfs/client"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
)

// fromRelative writes a file with the help of its previous version, or of another relative in the base. It returns nil
// if there is none. It sets j.extents.
func (c *Content) fromRelative(ctx context.Context, j *job) (w client.Writer, err error) {
	if !mayShare(j.New) {
		return nil, nil
	}
	if j.extents, err = c.extentsOf(ctx, j.New); err != nil || !c.hasBase() {
		return nil, err
	}
	for _, f := range []baseFile{{j.Path, j.Old}, c.relatives[largestExtent(j.extents, j.New.ID).Holder]} {
		// Only files of one shard share spans. The same inode is Modified if the base lacks its copy.
		if !mayShare(f.Node) || f.ID.Shard() != j.New.ID.Shard() || f.ID == j.New.ID {
			continue
		}
		w, err = c.writeBeside(ctx, j, f.Node, func() (*client.Attr, error) { return c.findCopy(ctx, f.path, f.ID) })
		if w != nil || err != nil {
			break
		}
	}
	return w, err
}

// writeBeside writes a file with the help of the replica's copy of a relative. It returns nil if the two have nothing
// in common, or if findCopy returns nil.
func (c *Content) writeBeside(ctx context.Context, j *job, relative treesync.Node,
	findCopy func() (*client.Attr, error),
) (client.Writer, error) {
	extents, err := c.extentsOf(ctx, relative)
	a := &assembly{file: j.File, want: j.crc, unchanged: commonRanges(extents, j.extents)}
	if len(a.unchanged) == 0 {
		return nil, err
	}
	if a.base, err = findCopy(); a.base == nil || err != nil {
		return nil, err
	}
	if relative.Size == j.Source.Size && a.unchanged[0].Size == relative.Size {
		return c.copyWhole(ctx, j, a.base)
	}
	o := j.options
	if n := min(a.base.Size, j.Source.Size); n > share.MinVersion && share.Worthwhile(j.Dir, a.base.ID, n) {
		o.Beside = a.base.ID
	}
	return c.assemble(ctx, a, o)
}

// commonRanges returns where two files have the same part of the same holder. All lists are in order.
func commonRanges(old, current []share.Extent) (common []share.Range) {
	for len(old) > 0 && len(current) > 0 {
		a, b := old[0], current[0]
		from, to := max(a.Offset, b.Offset), min(a.End(), b.End())
		switch last := len(common) - 1; {
		case from >= to || a.Holder != b.Holder || a.HolderAt-a.Offset != b.HolderAt-b.Offset:
		case last >= 0 && common[last].End() == from:
			common[last].Size += to - from
		default:
			common = append(common, share.Range{Offset: from, Size: to - from})
		}
		if a.End() <= b.End() {
			old = old[1:]
		} else {
			current = current[1:]
		}
	}
	return common
}
