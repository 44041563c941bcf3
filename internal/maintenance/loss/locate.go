package loss

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// pageEntries is the size of a listing's requests.
const pageEntries = 1000

var errNotLocated = errors.New("a lost file is not where its shard has recorded it")

// locator finds lost files in a tree by the directories that they record.
type locator struct {
	c    *client.Client
	view client.API

	missing  map[eggs.InodeID]uint64 // by file: how many of its names are not found yet
	prefixes map[eggs.InodeID]string // by directory: its path with slashes at both ends; "": it is not in the tree
	paths    []string
}

// locate is Paths without a walk. It fails unless it has found all names of each lost file, in the tree or elsewhere.
func (s *Survey) locate(ctx context.Context, view client.API, root eggs.InodeID) ([]string, error) {
	l := &locator{
		c: s.checker.c, view: view, missing: map[eggs.InodeID]uint64{},
		prefixes: map[eggs.InodeID]string{root: "/", 0: ""},
	}
	attrs, err := view.StatMany(ctx, append([]eggs.InodeID{root}, slices.Sorted(maps.Keys(s.dirOf))...))
	if err != nil || attrs[0].ID == 0 {
		return nil, cmp.Or(err, errNotLocated)
	}
	hints := map[eggs.InodeID]bool{}
	for _, a := range attrs[1:] {
		if volume := attrs[0].Volume; a.ID != 0 && (volume == 0 || a.Volume == volume) {
			l.missing[a.ID], hints[s.dirOf[a.ID]] = max(a.Links, 1), true
		}
	}
	dirs := map[eggs.InodeID]bool{}
	for hint := range hints {
		if err := l.follow(ctx, hint, dirs); err != nil {
			return nil, err
		}
	}
	for dir := range dirs {
		if err := l.search(ctx, dir); err != nil {
			return nil, err
		}
	}
	if len(l.missing) > 0 {
		return nil, errNotLocated
	}
	slices.Sort(l.paths)
	return l.paths, nil
}

// follow adds the directories to which a recorded directory or anchor leads. It also reads the old edges there, which
// tell whether the view has a deleted file, and where.
func (l *locator) follow(ctx context.Context, hint eggs.InodeID, dirs map[eggs.InodeID]bool) (err error) {
	places := []eggs.InodeID{hint}
	if hint.IsAnchor() {
		if places, err = treewalk.LinkDirs(ctx, l.c, hint); err != nil {
			return err
		}
	}
	snapshot, isSnapshot := client.SnapshotOf(l.view)
	q := &wire.ListSnapshots{Dir: uint64(hint), Presences: true}
	for end := false; !end; {
		ans, err := l.c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(hint.Shard()), Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: q},
		})
		if err != nil {
			return err
		}
		page := ans.GetListSnapshots()
		for _, e := range page.GetEdges() {
			if e.Current || !e.Owned || l.missing[eggs.InodeID(e.Target)] == 0 {
				continue
			}
			i := slices.IndexFunc(e.Presences, func(p *wire.Presence) bool {
				return isSnapshot && p.First <= snapshot.Epoch && snapshot.Epoch <= p.Last
			})
			if i >= 0 {
				places = append(places, eggs.InodeID(e.Presences[i].Dir))
			} else if isSnapshot || l.view == client.API(l.c) {
				delete(l.missing, eggs.InodeID(e.Target))
			}
		}
		q.After, end = page.GetNext(), page.GetEnd() || len(page.GetEdges()) == 0
	}
	for _, dir := range places {
		if dir != 0 && !dir.IsAnchor() {
			dirs[dir] = true
		}
	}
	return nil
}

// search notes the names of missing files in a directory.
func (l *locator) search(ctx context.Context, dir eggs.InodeID) error {
	for page, err := range client.EntryPages(ctx, l.view, dir, pageEntries, true) {
		if err != nil || len(l.missing) == 0 {
			return errkind.IgnoreNotExist(err)
		}
		for _, e := range page {
			if e.Attr == nil || l.missing[e.Attr.ID] == 0 {
				continue
			}
			if l.missing[e.Attr.ID]--; l.missing[e.Attr.ID] == 0 {
				delete(l.missing, e.Attr.ID)
			}
			prefix, err := l.prefixOf(ctx, dir)
			if err != nil {
				return err
			}
			if prefix != "" && !fileattr.BelongsToGateway(e.Name) && len(l.paths) < MaxPaths {
				l.paths = append(l.paths, prefix[1:]+e.Name)
			}
		}
	}
	return nil
}

func (l *locator) prefixOf(ctx context.Context, dir eggs.InodeID) (string, error) {
	if prefix, known := l.prefixes[dir]; known {
		return prefix, nil
	}
	l.prefixes[dir] = ""
	a, err := l.view.Stat(ctx, dir)
	if err != nil || dir == l.c.Root() {
		return "", err
	}
	above, err := l.prefixOf(ctx, a.Owner)
	if above == "" {
		return "", err
	}
	for page, err := range client.EntryPages(ctx, l.view, a.Owner, pageEntries, false) {
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(page, func(e client.Entry) bool { return e.Target == dir }); i >= 0 {
			if !fileattr.BelongsToGateway(page[i].Name) {
				l.prefixes[dir] = above + page[i].Name + "/"
			}
			return l.prefixes[dir], nil
		}
	}
	return "", errNotLocated
}
