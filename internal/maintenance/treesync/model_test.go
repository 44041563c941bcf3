package treesync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// namedUserACL grants user 7 read access, in the format of Linux.
const namedUserACL = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x07\x00\x00\x00" +
	"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"

// refusals are the errors of random operations that do not fit the tree.
var refusals = []eggs.Kind{eggs.Exist, eggs.NotExist, eggs.IsDir, eggs.NotDir, eggs.NotEmpty, eggs.Loop, eggs.Invalid}

// mutate makes random changes in /t, some of which move or link files to /out. There are few names, contents and
// times, so that they collide.
func (s *site) mutate(rng *rand.Rand, out eggs.InodeID, steps int) {
	ctx, names := s.Context(), []string{"a", "b", "a.b", "c\n\xff"}
	for range steps {
		all := list(s.T, Tree{s.c, s.root})
		paths := slices.Sorted(maps.Keys(all))
		dirs := slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return !all[p].ID.IsDir() })
		p, dir, name := paths[rng.IntN(len(paths))], all[dirs[rng.IntN(len(dirs))]].ID, names[rng.IntN(len(names))]
		id, parent, base := all[p].ID, all[strings.TrimSuffix(path.Dir("/" + p)[1:], "/")].ID, baseName(p)
		o := client.CreateOptions{Mode: 0o640, Mtime: eggs.Time(1 + rng.IntN(2))}
		var err error
		switch op := rng.IntN(20); op {
		case 0, 1, 2, 3:
			if e, _ := s.c.Lookup(ctx, dir, name); !e.Target.IsDir() {
				s.put(dir, name, strings.Repeat(names[rng.IntN(2)], []int{0, 5, 5, 5, 5, 70_000}[rng.IntN(6)]), o)
			}
		case 4, 5, 6:
			_, err = s.c.Mkdir(ctx, dir, name, client.CreateOptions{Mode: 0o555})
		case 7:
			_, err = s.c.Symlink(ctx, dir, name, []string{"/out", "a"}[rng.IntN(2)], o)
		case 8:
			if e, _ := s.c.Lookup(ctx, dir, name); e.Target == 0 {
				o.Special = eggs.Special{Type: syscall.S_IFCHR, Device: uint32(rng.IntN(2))}
				s.put(dir, name, "", o)
			}
		case 9, 10, 11:
			if op == 11 {
				dir, name = out, fmt.Sprint(rng.Uint64())
			}
			_, err = s.c.Link(ctx, parent, base, dir, name)
		case 12, 13:
			err = s.c.Rename(ctx, parent, base, dir, name, false)
		case 14:
			err = s.c.Exchange(ctx, parent, base, name)
		case 15:
			if id.IsDir() && p != "" {
				require.NoError(s, s.c.RemoveAll(ctx, id))
				err = s.c.Rmdir(ctx, parent, base)
			} else {
				err = s.c.Unlink(ctx, parent, base, 0)
			}
		case 16:
			set := client.SetAttr{UID: new(rng.Uint32N(3)), Mtime: new(eggs.Time(rng.IntN(3)))}
			if id.Kind() != eggs.KindSymlink {
				set.Mode = new(rng.Uint32N(0o10000))
			}
			_, err = s.c.SetAttr(ctx, id, set)
		case 17:
			err = s.c.SetXattr(ctx, id, "user.s3.etag", []byte("tag "+id.String()), false, false)
		case 18:
			acl := []string{client.AccessACL, client.DefaultACL}[rng.IntN(2)]
			if id.Kind() != eggs.KindSymlink {
				err = s.c.SetXattr(ctx, id, acl, []byte(namedUserACL), false, false)
			}
		case 19:
			err = s.c.Rename(ctx, parent, base, out, fmt.Sprint(rng.Uint64()), false)
		}
		if !slices.Contains(refusals, eggs.KindOf(err)) {
			require.NoError(s, err)
		}
	}
}

// checkDiff compares the result of Diff with the complete listings of both trees.
func (s *site) checkDiff(from, to Tree) {
	was, is := list(s.T, from), list(s.T, to)
	want, left, arrived := map[string]bool{}, map[eggs.InodeID]int{}, map[eggs.InodeID]int{}
	for p, a := range was {
		if b := is[p]; b == nil || b.ID != a.ID {
			left[a.ID]++
		}
		if b := is[p]; b == nil || b.ID.IsDir() != a.ID.IsDir() {
			want["removed "+p] = true
		}
	}
	for p, b := range is {
		switch a := was[p]; {
		case a == nil || a.ID != b.ID:
			want["arrived "+p] = true
			arrived[b.ID]++
		case a.Mode != b.Mode || a.UID != b.UID || fmt.Sprint(a.Xattrs) != fmt.Sprint(b.Xattrs),
			!a.ID.IsDir() && (a.Mtime != b.Mtime || max(a.Links, 1) != max(b.Links, 1)):
			want["attributes "+p] = true
		}
	}
	var got []string
	var last []string
	renames, sources := map[eggs.InodeID]int{}, map[string]bool{}
	for c, err := range s.diff(from, to).All() {
		require.NoError(s, err)
		kind, valid := "arrived", true
		switch c.Kind {
		case Removed:
			kind, valid = "removed", c.NewPath == "" || is[c.NewPath].ID == c.Old.ID
		case Attributes:
			kind = "attributes"
		case Renamed:
			valid = was[c.OldPath].ID == c.New.ID && !sources[c.OldPath] && c.OldPath != c.Path
			renames[c.New.ID]++
			sources[c.OldPath] = true
		default:
			valid = (c.Kind == Modified) == (was[c.Path] != nil && !want["removed "+c.Path])
		}
		names := strings.Split(c.Path, "/")
		if !valid || slices.Compare(last, names) > 0 {
			s.Fatalf("wrong or out of order: %+v", c)
		}
		got, last = append(got, kind+" "+c.Path), names
	}
	slices.Sort(got)
	s.expect("changes", got, slices.Sorted(maps.Keys(want))...)
	for id, n := range arrived {
		if renames[id] != min(n, left[id]) {
			s.Fatalf("%v has left %d paths and arrived at %d, but has %d renames", id, left[id], n, renames[id])
		}
	}
}

// TestModel: after random changes Diff equals a comparison of complete listings. Apply then makes the tree itself, a
// new directory and a replica in another cluster equal to a snapshot, changes no file outside, and is idempotent.
func TestModel(t *testing.T) {
	for run := range seed.Sample(t, 1, seed.Effort(16, 40)) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			rng := seed.Rand(t, uint64(run))
			onSite(t, func(s *site) { s.runModel(rng, run%2 == 0) })
		})
	}
}

func (s *site) runModel(rng *rand.Rand, writeBehind bool) {
	out, replica := Tree{s.c, memcluster.Mkdir(s, s.c, eggs.Root, "out")}, newSite(s.T)
	writer := s.w.ClientWith(client.Options{WriteBehind: writeBehind})
	var history []Tree
	var base Tree
	for round := range 3 {
		s.mutate(rng, out.Root, 30)
		now := s.snapshot()
		history = append(history, now)
		for run := range 2 { // the second resumes a complete round
			actions, failures := s.apply(s.diff(base, now), Destination{replica.c, replica.root, ""},
				ApplyOptions{Source: s.c, Content: transferred{s.c, replica.c}})
			s.expect("failures of the replica", failures)
			s.expectTree("the replica", Tree{replica.c, replica.root}, describe(s.T, now))
			if run == 1 {
				s.expect("writes of a resumed round", slices.DeleteFunc(actions, func(a string) bool {
					return strings.HasPrefix(a, "remove ")
				}))
			}
		}
		if base = now; round == 0 {
			continue
		}
		target := history[rng.IntN(round)]
		s.checkDiff(target, now)
		want, outside, here := describe(s.T, target), describe(s.T, out), Destination{writer, eggs.Root, "t"}
		s.apply(s.diff(Tree{s.c, s.root}, target), here, ApplyOptions{DryRun: true})
		s.expectTree("after a dry run", Tree{s.c, s.root}, describe(s.T, now))
		_, failures := s.apply(s.diff(now, target), here, ApplyOptions{})
		s.expect("failures", failures)
		s.expectTree("the restored tree", Tree{s.c, s.root}, want)
		s.expectTree("the files outside", out, outside)
		s.expect("a second restore", slices.Concat(s.restore(target)))
	}
	_, failures := s.apply(s.diff(Tree{}, base), Destination{writer, eggs.Root, "copy"}, ApplyOptions{})
	s.expect("failures of the copy", failures)
	copied, err := s.c.Walk(s.Context(), "/copy")
	require.NoError(s, err)
	s.expectTree("the copy", Tree{s.c, copied.ID}, describe(s.T, base))
	memcluster.Check(s, s.c)
}
