package fsck

import (
	"context"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/wire"
)

// maxDepth bounds the way up from a directory to the root: in a broken tree it may be endless.
const maxDepth = 100

// namer finds the paths of inodes as of a snapshot.
type namer struct {
	c        *client.Client
	snapshot *cut.Cut
	dirs     map[uint64]string // known paths
}

// name adds the path of the file or directory to each example, since people know paths, not ids. An example whose path
// can't be found stays as it is.
func (k *check) name(ctx context.Context, snapshot *cut.Cut) error {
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
	paths, err := n.paths(ctx, files)
	if err != nil {
		return err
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

// paths describes each inode that has a name by its path. A version of a file with hard links has those of the links.
func (n *namer) paths(ctx context.Context, ids []uint64) (map[uint64]string, error) {
	names, err := n.findAll(ctx, ids)
	if err != nil {
		return nil, err
	}
	var anchors []uint64
	for _, some := range names {
		if eggs.InodeID(some[0].Dir).IsAnchor() {
			anchors = append(anchors, some[0].Dir)
		}
	}
	links, err := n.findAll(ctx, anchors)
	if err != nil {
		return nil, err
	}
	paths := make(map[uint64]string, len(names))
	for id, some := range names {
		switch x := some[0]; {
		case !eggs.InodeID(x.Dir).IsAnchor():
			paths[id] = n.describe(ctx, some)
		case len(links[x.Dir]) == 0:
			paths[id] = "a file whose hard links are all removed"
		case x.Past && !links[x.Dir][0].Past:
			paths[id] = "an old version of " + n.describe(ctx, links[x.Dir])
		default:
			paths[id] = n.describe(ctx, links[x.Dir])
		}
	}
	return paths, nil
}

// describe returns the paths of the names of one inode.
func (n *namer) describe(ctx context.Context, names []*wire.SurveyName) string {
	var paths []string
	for _, x := range names[:min(len(names), maxSharers)] {
		paths = append(paths, n.path(ctx, x.Dir, 0)+"/"+x.Name)
	}
	slices.Sort(paths)
	text := strings.Join(paths, " and ")
	if len(names) > maxSharers {
		text += " and more names"
	}
	if names[0].Past {
		text += " (removed)"
	}
	if names[0].Unpublished {
		text += " (unpublished)"
	}
	return text
}

// findAll returns, for each inode, up to maxSharers+1 of its current names, or if it has none, of its past ones.
func (n *namer) findAll(ctx context.Context, ids []uint64) (map[uint64][]*wire.SurveyName, error) {
	all := map[uint64][]*wire.SurveyName{}
	for s := 0; s < eggs.Shards && len(ids) > 0; s++ {
		names, err := n.find(ctx, eggs.ShardID(s), ids)
		if err != nil {
			return nil, err
		}
		for _, x := range names {
			switch some := all[x.Target]; {
			case len(some) == 0 || some[0].Past && !x.Past:
				all[x.Target] = []*wire.SurveyName{x}
			case some[0].Past == x.Past && len(some) <= maxSharers:
				all[x.Target] = append(some, x)
			}
		}
	}
	return all, nil
}

// maxSharers is how many of the files that share spans of a damaged one are named, and how many of a file's links.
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
