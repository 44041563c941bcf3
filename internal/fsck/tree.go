package fsck

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// owner says which directory owns another; 0: none, as it was removed.
type owner struct {
	dir, owner uint64
	sum        uint64 // see dir_sums in wire.Survey
}

// link is a name of dir that points to target.
type link struct {
	target, dir uint64
	sum         uint64 // see link_sums in wire.Survey
	kind        byte   // wire.LinkCurrent and its like
}

// tree is what the groups say about each other as of one moment.
type tree struct {
	dirs    []owner  // as the shards have them
	parents []owner  // as the coordinator has them
	links   []link   // to directories, to files of other shards, and locked ones
	unnamed []uint64 // files that no name of their own shard owns
}

func (t *tree) take(w *wire.Survey) {
	for i, d := range w.Dirs {
		t.dirs = append(t.dirs, owner{d, w.Owners[i], w.DirSums[i]})
	}
	for i, d := range w.LinkDirs {
		t.links = append(t.links, link{target: w.LinkTargets[i], dir: d, sum: w.LinkSums[i], kind: w.LinkKinds[i]})
	}
	t.unnamed = append(t.unnamed, w.Loose...)
}

// takeParents takes a survey of the coordinator.
func (t *tree) takeParents(w *wire.Survey) {
	for i, d := range w.Dirs {
		t.parents = append(t.parents, owner{dir: d, owner: w.Owners[i]})
	}
}

func (t *tree) add(o *tree) {
	t.dirs = append(t.dirs, o.dirs...)
	t.links = append(t.links, o.links...)
	t.unnamed = append(t.unnamed, o.unnamed...)
}

func byDir(a, b owner) int { return cmp.Compare(a.dir, b.dir) }

// find returns the owner of a directory in a sorted list.
func find(list []owner, dir uint64) (uint64, bool) {
	i, ok := slices.BinarySearchFunc(list, owner{dir: dir}, byDir)
	if !ok {
		return 0, false
	}
	return list[i].owner, true
}

// check returns all mismatches.
func (t *tree) check() map[mismatch]bool {
	slices.SortFunc(t.dirs, byDir)
	slices.SortFunc(t.parents, byDir)
	slices.SortFunc(t.links, func(a, b link) int {
		return cmp.Or(cmp.Compare(a.target, b.target), cmp.Compare(a.kind, b.kind), cmp.Compare(a.dir, b.dir))
	})
	slices.Sort(t.unnamed)
	bad := make(map[mismatch]bool)
	for _, l := range t.links {
		if l.kind == wire.LinkLocked {
			bad[mismatch{what: lockedForever, id: l.target, dir: l.dir}] = true
		}
	}
	named := make([]bool, len(t.dirs))
	var next int
	for i := 0; i < len(t.links); {
		j := i + 1
		for j < len(t.links) && t.links[j].target == t.links[i].target {
			j++
		}
		links := t.links[i:j]
		if eggs.InodeID(links[0].target).IsDir() {
			t.directory(links, named, bad)
		} else {
			next = t.file(links, next, bad)
		}
		i = j
	}
	for ; next < len(t.unnamed); next++ {
		bad[mismatch{what: fileWithoutName, id: t.unnamed[next]}] = true
	}
	t.owners(named, bad)
	return bad
}

// directory compares all names of one directory with what its shard says.
func (t *tree) directory(links []link, named []bool, bad map[mismatch]bool) {
	id := links[0].target
	at, there := slices.BinarySearchFunc(t.dirs, owner{dir: id}, byDir)
	for _, l := range links {
		m := mismatch{id: id, dir: l.dir}
		switch {
		case l.kind == wire.LinkPast: // it owns nothing; a removed directory is found by it
			if there && t.dirs[at].owner == 0 && t.dirs[at].sum == l.sum {
				named[at] = true
			}
			continue
		case !there:
			m.what = dangling
		case t.dirs[at].owner == 0:
			m.what = removedWithName
		case t.dirs[at].owner != l.dir:
			m.what, m.second = wrongOwner, t.dirs[at].owner
		case named[at]:
			m.what = dirWithTwoNames
		default:
			named[at] = true
			if t.dirs[at].sum == 0 || t.dirs[at].sum == l.sum {
				continue // a sum of 0 says that a report to the parent is due
			}
			m.what = wrongCount
		}
		bad[m] = true
	}
}

// file compares the names that one file has in other shards, and locked ones, with what its own shard says. next is the
// index in t.unnamed up to which all files were checked.
func (t *tree) file(links []link, next int, bad map[mismatch]bool) int {
	id := links[0].target
	for ; next < len(t.unnamed) && t.unnamed[next] < id; next++ {
		bad[mismatch{what: fileWithoutName, id: t.unnamed[next]}] = true
	}
	free := next < len(t.unnamed) && t.unnamed[next] == id
	if free {
		next++
	}
	owned := false
	for _, l := range links {
		switch {
		case l.kind == wire.LinkLocked:
			owned = true // it is reported as locked, and is a name all the same
		case !free || owned:
			bad[mismatch{what: fileWithTwoNames, id: id, dir: l.dir}] = true
		default:
			owned = true
		}
	}
	return next
}

// owners checks that each directory has its name, that the way up by owners leads to the root, and that the coordinator
// has the same owners.
func (t *tree) owners(named []bool, bad map[mismatch]bool) {
	const walking, reaches, lost = 1, 2, 3
	marks := make([]byte, len(t.dirs))
	var path []int
	for i, d := range t.dirs {
		if d.dir == uint64(eggs.Root) || d.owner == 0 {
			if d.dir == uint64(eggs.Root) {
				marks[i] = reaches
			} else if !named[i] {
				bad[mismatch{what: unreachableRemoved, id: d.dir}] = true
			}
			continue
		}
		if !named[i] {
			bad[mismatch{what: dirWithoutName, id: d.dir, dir: d.owner}] = true
		}
		if parent, ok := find(t.parents, d.dir); !ok || parent != d.owner {
			bad[mismatch{what: wrongParent, id: d.dir, dir: d.owner, second: parent}] = true
		}
	}
	for i := range t.dirs {
		at, end := i, byte(lost)
		for path = path[:0]; ; {
			if marks[at] == reaches || marks[at] == lost {
				end = marks[at]
				break
			}
			if marks[at] == walking || t.dirs[at].owner == 0 {
				break
			}
			marks[at] = walking
			path = append(path, at)
			next, ok := slices.BinarySearchFunc(t.dirs, owner{dir: t.dirs[at].owner}, byDir)
			if !ok {
				break
			}
			at = next
		}
		for _, p := range path {
			if marks[p] = end; end == lost {
				bad[mismatch{what: unreachable, id: t.dirs[p].dir}] = true
			}
		}
	}
	for _, p := range t.parents {
		if o, ok := find(t.dirs, p.dir); !ok || o == 0 {
			bad[mismatch{what: unknownDir, id: p.dir}] = true
		}
	}
}

// tree reports the mismatches that a second survey confirms.
func (k *check) tree(ctx context.Context, t *tree) error {
	k.report.Directories = uint64(len(t.dirs))
	bad := t.check()
	if len(bad) == 0 {
		return nil
	}
	*t = tree{} // its memory is needed again
	snapshot, err := k.c.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	again, err := k.readTree(ctx, snapshot)
	if err != nil {
		return err
	}
	still := again.check()
	var all []mismatch
	for m := range bad {
		if still[m] {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b mismatch) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.dir, b.dir)) })
	for _, m := range k.known(ctx, all) {
		f := k.report.fault(m.what.invariant, m.what.what, m.what.advice)
		f.add(m.id, m.what.format, m.what.about(m)...)
		if m.what == wrongCount && k.recount(ctx, eggs.InodeID(m.id)) {
			f.Repaired++
		}
	}
	return nil
}

func (k *check) readTree(ctx context.Context, snapshot *client.Snapshot) (*tree, error) {
	t := &tree{}
	if err := k.coordinator(ctx, snapshot, t, false); err != nil {
		return nil, err
	}
	for s := range eggs.Shards {
		p := readShard(ctx, snapshot, eggs.ShardID(s), partTree)
		if p.err != nil {
			return nil, p.err
		}
		t.add(&p.tree)
	}
	return t, nil
}

// known tells second names of a file from names that point to nothing. Surveys do not show the difference.
func (k *check) known(ctx context.Context, all []mismatch) []mismatch {
	for i, m := range all {
		if m.what != fileWithTwoNames {
			continue
		}
		if a, err := k.c.Stat(ctx, eggs.InodeID(m.id)); eggs.KindOf(err) == eggs.NotExist || a.Transient {
			all[i].what = dangling
		}
	}
	return all
}
