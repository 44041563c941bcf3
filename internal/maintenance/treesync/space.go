package treesync

import (
	"context"
	"sync"

	"eggsfs/client"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treewalk"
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

// eachFile calls visit with all files and symlinks below a directory, one at a time. It stops if temp fails.
func eachFile(ctx context.Context, t Tree, temp *spill.Dir, visit func(*client.Attr)) error {
	var mu sync.Mutex
	return treewalk.Parallel{
		Attrs: true,
		Visit: func(_ treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
			mu.Lock()
			defer mu.Unlock()
			for _, e := range page {
				if !e.Target.IsDir() && e.Attr != nil {
					visit(e.Attr)
				}
			}
			return page, temp.Err()
		},
		Listed: func(_ treewalk.Dir, err error) error { return errkind.IgnoreNotExist(err) },
	}.Below(ctx, t.View, t.Root)
}
