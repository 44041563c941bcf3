package transfer

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/share"
)

// writeVersion writes a file that has replaced another one. It returns nil if they have nothing in common.
func (c *Content) writeVersion(ctx context.Context, f *treesync.File, o client.CreateOptions, crc uint32) (
	client.Writer, error,
) {
	if f.Old.ID.Kind() != eggs.KindFile || min(f.Old.Size, f.Source.Size) <= share.MinVersion {
		return nil, nil
	}
	// Only files of one shard share spans. The same inode is Modified if the base lacks its copy.
	if f.Old.ID.Shard() != f.Source.ID.Shard() || f.Old.ID == f.Source.ID {
		return nil, nil
	}
	var extents [2][]share.Extent
	for i, file := range []treesync.Node{f.Old, f.New} {
		var err error
		all := []share.Range{{Size: file.Size}}
		if extents[i], _, err = share.Find(ctx, c.cfg.Source.Query, &share.Source{ID: file.ID}, all, nil); err != nil {
			return nil, err
		}
	}
	a := &assembly{file: f, want: crc, unchanged: commonRanges(extents[0], extents[1])}
	if len(a.unchanged) == 0 {
		return nil, nil
	}
	var err error
	if a.base, err = c.findCopy(ctx, f.Path, f.Old.ID); a.base == nil {
		return nil, err
	}
	if share.Worthwhile(f.Dir, a.base.ID, min(a.base.Size, f.Source.Size)) {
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
