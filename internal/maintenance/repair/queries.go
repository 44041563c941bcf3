package repair

import (
	"context"
	"iter"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// parallelCounts is how many shards are queried at a time for their files on disks.
const parallelCounts = 16

// Spans iterates over the block spans of a file. An error is the last element.
func Spans(ctx context.Context, c client.Operator, id eggs.InodeID) iter.Seq2[*client.BlockSpan, error] {
	return spansBetween(ctx, c, id, 0, math.MaxInt64)
}

// spansBetween is Spans for the pages of spans that begin at the offsets first to last.
func spansBetween(
	ctx context.Context, c client.Operator, id eggs.InodeID, first, last int64,
) iter.Seq2[*client.BlockSpan, error] {
	return func(yield func(*client.BlockSpan, error) bool) {
		for offset := first; ; {
			spans, next, err := c.BlockSpans(ctx, id, offset)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, s := range spans {
				if !yield(s, nil) {
					return
				}
			}
			if offset = next; next == 0 || next > last {
				return
			}
		}
	}
}

// heldSpans is Spans from an offset on, without those that the file shares from others. So a walk over all files sees
// each span once.
func heldSpans(
	ctx context.Context, c client.Operator, id eggs.InodeID, from int64,
) iter.Seq2[*client.BlockSpan, error] {
	return listSpans(ctx, c, &wire.GetSpans{File: uint64(id), Offset: uint64(from), Own: true})
}

// spansOn is heldSpans without most of those that have no damaged block, and fewer than least blocks on the disks.
// Without disks it is Spans: a reader reports a bad block for the file that it reads, which may share the span.
func spansOn(
	ctx context.Context, c client.Operator, id eggs.InodeID, disks []uint64, least uint32,
) iter.Seq2[*client.BlockSpan, error] {
	return listSpans(ctx, c, &wire.GetSpans{File: uint64(id), Disks: disks, AtLeast: least, Own: disks != nil})
}

func listSpans(ctx context.Context, c client.Operator, q *wire.GetSpans) iter.Seq2[*client.BlockSpan, error] {
	return func(yield func(*client.BlockSpan, error) bool) {
		for offset := q.Offset; ; {
			got, spans, err := getSpans(ctx, c, &wire.GetSpans{
				File: q.File, Offset: offset, Disks: q.Disks, AtLeast: q.AtLeast, Own: q.Own,
			})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, s := range spans {
				if !yield(s, nil) {
					return
				}
			}
			next := got.GetNext()
			if all := got.GetSpans(); len(all) > 0 {
				next = max(next, all[len(all)-1].Offset+all[len(all)-1].Size)
			}
			if next <= offset || next >= got.GetSize() {
				return
			}
			offset = next
		}
	}
}

// getSpans returns the answer to a query, and its spans of blocks.
func getSpans(ctx context.Context, c client.Operator, q *wire.GetSpans) (*wire.Spans, []*client.BlockSpan, error) {
	id := eggs.InodeID(q.File)
	q.Maintenance = true
	ans, err := c.Query(ctx, &wire.ShardQuery{Shard: uint32(id.Shard()), Query: &wire.ShardQuery_GetSpans{GetSpans: q}})
	if err != nil {
		return nil, nil, err
	}
	spans, err := client.ParseBlockSpans(id, ans.GetGetSpans())
	return ans.GetGetSpans(), spans, err
}

// fileGone reports whether an error of BlockSpans means that the file is deleted, or that maintenance does not cover
// it: see package raftshard.
func fileGone(err error) bool {
	k := eggs.KindOf(err)
	return k == eggs.NotExist || k == eggs.Permission
}

// onDisk selects the blocks of one shard on one disk.
type onDisk struct {
	shard eggs.ShardID
	disk  eggs.DiskID
}

// page lists files with such blocks. With limit 0 the shard chooses the size of the page.
func (on onDisk) page(ctx context.Context, c client.Operator, after uint64, limit uint32) (*wire.DiskFiles, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(on.shard),
		Query: &wire.ShardQuery_FilesOnDisk{FilesOnDisk: &wire.FilesOnDisk{
			Disk: uint64(on.disk), After: after, Limit: limit,
		}},
	})
	return ans.GetFilesOnDisk(), err
}

// eachPage calls f with each non-empty page of files, until f returns false.
func (on onDisk) eachPage(ctx context.Context, c client.Operator, f func(*wire.DiskFiles) bool) error {
	for after := uint64(0); ; {
		got, err := on.page(ctx, c, after, 0)
		if len(got.GetFiles()) == 0 || !f(got) || got.End {
			return err
		}
		after = got.Files[len(got.Files)-1]
	}
}

// eachShardOn calls f, for several shards at a time, with the sorted files of each shard that have a block on one of
// the disks. It skips shards without such files, and stops at the first error.
func eachShardOn(
	ctx context.Context, c client.Operator, disks []eggs.DiskID, f func(context.Context, []eggs.InodeID) error,
) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelCounts)
	for s := range eggs.Shards {
		group.Go(bug.Task(ctx, func() error {
			var files []eggs.InodeID
			for _, d := range disks {
				err := onDisk{eggs.ShardID(s), d}.eachPage(ctx, c, func(got *wire.DiskFiles) bool {
					for _, id := range got.Files {
						files = append(files, eggs.InodeID(id))
					}
					return true
				})
				if err != nil {
					return err
				}
			}
			if slices.Sort(files); len(files) == 0 {
				return nil
			}
			return f(ctx, slices.Compact(files))
		}))
	}
	return group.Wait()
}

// reread returns a span as it is now, nil when there is none at that offset any more.
func reread(ctx context.Context, c client.Operator, b *client.BlockSpan) (*client.BlockSpan, error) {
	_, now, err := getSpans(ctx, c, &wire.GetSpans{File: uint64(b.File), Offset: uint64(b.Offset), Length: 1})
	if err != nil || len(now) == 0 || now[0].Offset != b.Offset {
		return nil, err
	}
	return now[0], nil
}

func unsafePage(
	ctx context.Context, c client.Operator, shard eggs.ShardID, class wire.ListUnsafe_Class, after uint64,
) (*wire.Files, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard),
		Query: &wire.ShardQuery_ListUnsafe{ListUnsafe: &wire.ListUnsafe{Class: class, After: after, Limit: page}},
	})
	return ans.GetListUnsafe(), err
}

func listColocated(
	ctx context.Context, c client.Operator, id eggs.ShardID, v *wire.ListColocated,
) (*wire.ColocatedSpans, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id), Query: &wire.ShardQuery_ListColocated{ListColocated: v},
	})
	return ans.GetListColocated(), err
}
