package fsck

import (
	"context"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxDepth bounds the way up from a directory to the root: in a broken tree it may be endless.
const maxDepth = 100

// namer finds the paths of inodes as of a snapshot.
type namer struct {
	c        *client.Client
	snapshot *client.Snapshot
	dirs     map[uint64]string // known paths
}

// name adds the path of the file or directory to each example, since people know paths, not ids. An example whose path
// can't be found stays as it is.
func (k *check) name(ctx context.Context, snapshot *client.Snapshot) error {
	var files []uint64
	for _, f := range k.report.Faults {
		files = append(files, f.about...)
	}
	slices.Sort(files)
	if files = slices.Compact(files); len(files) == 0 {
		return nil
	}
	n := &namer{c: k.c, snapshot: snapshot, dirs: map[uint64]string{uint64(eggs.Root): ""}}
	sharers, err := n.sharers(ctx, files)
	if err != nil {
		return err
	}
	for _, some := range sharers {
		files = append(files, some...)
	}
	paths := make(map[uint64]string, len(files))
	for s := range eggs.Shards {
		names, err := n.find(ctx, eggs.ShardID(s), files)
		if err != nil {
			return err
		}
		for _, x := range names {
			if path := n.path(ctx, x.Dir, 0) + "/" + x.Name; x.Past && paths[x.Target] == "" {
				paths[x.Target] = path + " (removed)"
			} else if !x.Past {
				paths[x.Target] = path
			}
		}
	}
	for _, f := range k.report.Faults {
		for i, id := range f.about {
			if paths[id] != "" {
				f.Examples[i] += ": " + strings.ToValidUTF8(paths[id], "?")
			}
			for _, other := range sharers[id] {
				if paths[other] != "" {
					f.Examples[i] += ", shared with " + strings.ToValidUTF8(paths[other], "?")
				}
			}
		}
	}
	return nil
}

// maxSharers is how many of the files that share spans of a damaged one are named.
const maxSharers = 8

// sharers returns, for each file, the newest ones that share its spans.
func (n *namer) sharers(ctx context.Context, ids []uint64) (map[uint64][]uint64, error) {
	all, byShard := map[uint64][]uint64{}, map[eggs.ShardID][]uint64{}
	for _, id := range ids {
		if file := eggs.InodeID(id); file.Kind() == eggs.KindFile {
			byShard[file.Shard()] = append(byShard[file.Shard()], id)
		}
	}
	for s, ids := range byShard {
		err := n.snapshot.Retry(ctx, s.Group(), func() error {
			return n.snapshot.Survey(ctx, &wire.SurveyGroup{Group: uint32(s), Find: ids}, func(w *wire.Survey) error {
				for i, holder := range w.Holders {
					if some := all[holder]; !slices.Contains(some, w.Sharers[i]) {
						all[holder] = append(some[max(0, len(some)+1-maxSharers):], w.Sharers[i])
					}
				}
				return nil
			})
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// find asks one shard which names some inodes have in its directories.
func (n *namer) find(ctx context.Context, s eggs.ShardID, ids []uint64) (names []*wire.SurveyName, err error) {
	err = n.snapshot.Retry(ctx, s.Group(), func() error {
		names = nil
		return n.snapshot.Survey(ctx, &wire.SurveyGroup{Group: uint32(s), Find: ids}, func(w *wire.Survey) error {
			names = append(names, w.Names...)
			return nil
		})
	})
	return names, err
}

// path returns a directory's path without a slash at its end. It begins with an id when the way up ends early.
func (n *namer) path(ctx context.Context, dir uint64, depth int) string {
	if p, ok := n.dirs[dir]; ok {
		return p
	}
	id := eggs.InodeID(dir)
	p := "directory " + id.String()
	if a, err := n.c.Stat(ctx, id); err == nil && a.Owner != 0 && depth < maxDepth {
		names, err := n.find(ctx, a.Owner.Shard(), []uint64{dir})
		i := slices.IndexFunc(names, func(x *wire.SurveyName) bool { return x.Dir == uint64(a.Owner) && !x.Past })
		if err == nil && i >= 0 {
			p = n.path(ctx, uint64(a.Owner), depth+1) + "/" + names[i].Name
		}
	}
	n.dirs[dir] = p
	return p
}
