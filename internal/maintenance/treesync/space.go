package treesync

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// Space is a number of files and their bytes, without holes and parity.
type Space struct{ Files, Bytes int64 }

// Exclusive returns for each group of directory trees the files that it has, and no other group. Files that share spans
// count in full. A live tree may change meanwhile.
func Exclusive(ctx context.Context, groups [][]Tree, cfg spill.Config) ([]Space, error) {
	temp := spill.New(ctx, cfg)
	files := temp.Sorter() // id, group, bytes
	defer files.Close()
	for i, group := range groups {
		for _, t := range group {
			err := eachFile(ctx, t, temp, func(a *client.Attr) {
				files.Add(spill.Record{uint64(a.ID), uint64(i), uint64(a.Room())})
			})
			if err != nil {
				return nil, err
			}
		}
	}
	spaces := make([]Space, len(groups))
	for r := files.Sorted(); r.Valid; {
		first, shared := r.Record, false
		for ; r.Valid && r.Record[0] == first[0]; r.Next() {
			shared = shared || r.Record[1] != first[1]
		}
		if s := &spaces[first[1]]; !shared {
			s.Files, s.Bytes = s.Files+1, s.Bytes+int64(first[2])
		}
	}
	return spaces, temp.Err()
}

// eachFile calls visit with all files and symlinks below a directory, one at a time.
func eachFile(ctx context.Context, t Tree, temp *spill.Dir, visit func(*client.Attr)) error {
	var mu sync.Mutex
	next := temp.Sorter()
	defer func() { next.Close() }()
	list := func(ctx context.Context, dir eggs.InodeID) error {
		for page, err := range client.EntryPages(ctx, t.View, dir, pageEntries, true) {
			if err != nil {
				return ignoreNotExist(err)
			}
			mu.Lock()
			for _, e := range page {
				if e.Target.IsDir() {
					next.Add(spill.Record{uint64(e.Target)})
				} else if e.Attr != nil {
					visit(e.Attr)
				}
			}
			mu.Unlock()
		}
		return nil
	}
	for next.Add(spill.Record{uint64(t.Root)}); next.Len() > 0; {
		level := next
		next = temp.Sorter()
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelDirs)
		for r := level.Sorted(); r.Valid && ctx.Err() == nil; r.Next() {
			dir := eggs.InodeID(r.Record[0])
			g.Go(func() error { return list(ctx, dir) })
		}
		err := g.Wait()
		level.Close()
		if err = cmp.Or(err, temp.Err()); err != nil {
			return err
		}
	}
	return nil
}
