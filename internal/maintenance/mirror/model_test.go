package mirror

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// namedUserACL grants user 7 read access, in the format of Linux.
const namedUserACL = "\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x07\x00\x00\x00" +
	"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"

// refusals are the errors of random operations that do not fit the tree.
var refusals = []eggs.Kind{eggs.Exist, eggs.NotExist, eggs.IsDir, eggs.NotDir, eggs.NotEmpty, eggs.Loop, eggs.Invalid}

// mutate makes random changes below top. There are few names, contents and times, so that they collide.
func (s *site) mutate(rng *rand.Rand, top eggs.InodeID, steps int) {
	ctx, names := s.Context(), []string{"a", "b", "a.b", "c\n\xff"}
	for range steps {
		all := list(s.T, treesync.Tree{View: s.c, Root: top})
		paths := slices.Sorted(maps.Keys(all))
		dirs := slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return !all[p].ID.IsDir() })
		p, dir, name := paths[rng.IntN(len(paths))], all[dirs[rng.IntN(len(dirs))]].ID, names[rng.IntN(len(names))]
		a, parent, base := all[p], all[path.Dir("/" + p)[1:]].ID, path.Base(p)
		o := client.CreateOptions{Mode: 0o640, Mtime: eggs.Time(1 + rng.IntN(2))}
		taken, _ := s.c.Lookup(ctx, dir, name)
		var err error
		switch op := rng.IntN(22); {
		case op < 4 && !taken.Target.IsDir():
			s.write(ctx, dir, name, strings.Repeat(names[rng.IntN(2)], []int{0, 5, 5, 500, 70_000}[rng.IntN(5)]), o)
		case op < 7:
			_, err = s.c.Mkdir(ctx, dir, name, client.CreateOptions{Mode: 0o555})
		case op == 7:
			_, err = s.c.Symlink(ctx, dir, name, []string{"/", "a"}[rng.IntN(2)], o)
		case op == 8 && taken.Target == 0:
			o.Special = eggs.Special{Type: syscall.S_IFCHR, Device: uint32(rng.IntN(2))}
			s.write(ctx, dir, name, "", o)
		case p == "" || op < 12:
			err = s.changeAttrs(rng, a)
		case op < 15:
			_, err = s.c.Link(ctx, parent, base, dir, name)
		case op < 18:
			err = s.c.Rename(ctx, parent, base, dir, name, false)
		case op == 18:
			err = s.c.Exchange(ctx, parent, base, name)
		case op < 21 && a.ID.Kind() == eggs.KindFile && a.Special == eggs.Special{}:
			o.Mode, o.UID = a.Mode, a.UID
			s.write(ctx, parent, base, string(testtree.Content(s.T, s.c, a))+"appended", o)
		case a.ID.IsDir():
			require.NoError(s, s.c.RemoveAll(ctx, a.ID))
			require.NoError(s, s.c.Rmdir(ctx, parent, base))
			s.write(ctx, parent, base, "was a directory", o)
		default:
			require.NoError(s, s.c.Unlink(ctx, parent, base, 0))
			if rng.IntN(2) == 0 {
				_, err = s.c.Mkdir(ctx, parent, base, client.CreateOptions{Mode: 0o700})
			}
		}
		if !slices.Contains(refusals, eggs.KindOf(err)) {
			require.NoError(s, err)
		}
	}
}

func (s *site) changeAttrs(rng *rand.Rand, a *client.Attr) (err error) {
	ctx := s.Context()
	switch op := rng.IntN(5); {
	case op == 0 || a.ID.Kind() == eggs.KindSymlink:
		_, err = s.c.SetAttr(ctx, a.ID, client.SetAttr{UID: new(rng.Uint32N(3)), Mtime: new(eggs.Time(rng.IntN(3)))})
	case op == 1:
		_, err = s.c.SetAttr(ctx, a.ID, client.SetAttr{Mode: new(rng.Uint32N(0o10000))})
	case op == 2:
		acl := []string{client.AccessACL, client.DefaultACL}[rng.IntN(2)]
		err = s.c.SetXattr(ctx, a.ID, acl, []byte(namedUserACL), false, false)
	case op == 3 && a.ID.IsDir():
		err = s.c.SetPolicy(ctx, a.ID, &wire.Policies{Files: &wire.FilesPolicy{Changeable: rng.IntN(2) == 0}}, 0)
	default:
		err = s.c.SetXattr(ctx, a.ID, "user.x", fmt.Append(nil, rng.IntN(2)), false, false)
	}
	return err
}

// killAfter runs f with clients of its own, and kills it once the two clusters have done n requests that can change
// something. A kill after a query leaves the same state as one after the request before it. It reports whether f was
// killed. Counting begins when f calls arm.
func killAfter(a, b *site, n int, f func(ctx context.Context, cfg Config, arm func()) error) (killed bool) {
	b.Helper()
	ctx, kill := context.WithCancel(b.Context())
	defer kill()
	var left atomic.Int64
	count := func(m wire.Method) {
		if (m == wire.MethodShard || m == wire.MethodCdc) && left.Add(-1) == 0 {
			kill()
		}
	}
	a.w.AfterRequest(count)
	b.w.AfterRequest(count)
	cfg := b.config(a)
	cfg.Replica = b.w.Client()
	err := f(ctx, cfg, func() { left.Store(int64(n)) })
	a.w.AfterRequest(nil)
	b.w.AfterRequest(nil)
	if killed = ctx.Err() != nil; !killed {
		require.NoError(b, err)
	}
	cfg.Replica.Close()
	synctest.Wait()
	return killed
}

func killRound(a, b *site, n int) bool {
	return killAfter(a, b, n, func(ctx context.Context, cfg Config, arm func()) error {
		m := b.start(cfg)
		arm()
		_, err := m.Round(ctx)
		return err
	})
}

// eachKill repeats one round of random changes, in a new directory each time, and kills it after each request in turn.
// recover gets the tree of the last round that has been finished.
func eachKill(t *testing.T, stream uint64, recover func(a, b *site, finished []string) *Mirror) {
	onSites(t, func(a, b *site) {
		m := b.start(b.config(a))
		for n, killed := seed.Sample(t, 20, 1), true; killed; n++ {
			rng, top := seed.Rand(a, stream), a.mkdir("top")
			a.mutate(rng, top, 20)
			b.round(m)
			a.mutate(rng, top, seed.Sample(t, 15, 35))
			killed = killRound(a, b, n) && seed.Sample(t, false, true)
			m = recover(a, b, b.checkBase(a.c))
			require.NoError(a, a.c.RemoveAll(a.Context(), top))
			require.NoError(a, a.c.Rmdir(a.Context(), a.root, "top"))
			if !killed {
				a.Logf("%d kills", n)
			}
		}
	})
}

// TestKilledRoundIsResumed: whenever a round is killed, the next run finishes it, and no snapshot is left over.
func TestKilledRoundIsResumed(t *testing.T) {
	needs.Time(t)
	eachKill(t, 0, func(a, b *site, _ []string) *Mirror {
		m := b.start(b.config(a))
		last := b.round(m).Name
		b.expect("the source's snapshots", a.snapshots(""), last)
		b.expect("the replica's snapshots", b.snapshots(roundPrefix), last)
		return m
	})
}

// TestPromotionAfterKill: whenever a round is killed, a promotion gives the tree of the last finished one. The volume
// can then follow again without a rollback.
func TestPromotionAfterKill(t *testing.T) {
	needs.Time(t)
	eachKill(t, 10, func(a, b *site, finished []string) *Mirror {
		m, report := b.record(), b.promote()
		if report.Base != m.Base || int64(report.Time) != m.Synced || report.Restored != (m.Round != "") {
			b.Fatalf("the record %v gives the report %+v", m, report)
		}
		b.expect("the promoted tree", describe(b.T, b.live()), finished...)
		b.expect("the replica's snapshots", b.snapshots(roundPrefix), m.Base)
		b.removeSnapshot(b.snapshots(beforeFollow)[0])
		b.follow("/")
		return b.start(b.config(a))
	})
}

// TestRandomRounds: after any changes a round equals its source snapshot, and Verify agrees. Each is killed somewhere
// first, and some then lose their source snapshot.
func TestRandomRounds(t *testing.T) {
	needs.Time(t)
	for run := range seed.Effort(2, 4) {
		onSites(t, func(a, b *site) {
			rng := seed.Rand(a, uint64(100+run))
			for range 10 {
				a.mutate(rng, a.root, 1+rng.IntN(40))
				killRound(a, b, 1+rng.IntN(30))
				if m := b.record(); m.Round != "" && rng.IntN(2) == 0 {
					a.removeSnapshot(m.Round)
					a.mutate(rng, a.root, 5)
				}
				b.round(b.start(b.config(a)))
				b.expect("differences", b.verify(b.config(a)))
			}
		})
	}
}

// verify returns the differences as "PATH: PROPERTY".
func (s *site) verify(cfg Config) (found []string) {
	s.Helper()
	report, err := Verify(s.Context(), cfg, func(d Difference) { found = append(found, d.Path+": "+d.Property) })
	require.NoError(s, err)
	if report.Differences != int64(len(found)) || report.Dirs == 0 {
		s.Fatalf("the report of %q is %+v", found, report)
	}
	slices.Sort(found)
	return found
}

// TestRandomSupersededRounds: a round gives the source's tree after any number of unfinished ones have given way to each
// other, wherever they or their undoing were killed.
func TestRandomSupersededRounds(t *testing.T) {
	needs.Time(t)
	for stream := range uint64(seed.Effort(2, 4)) {
		onSites(t, func(a, b *site) {
			rng := seed.Rand(a, 100+stream)
			for range 5 {
				for range 1 + rng.IntN(3) {
					a.mutate(rng, a.root, 1+rng.IntN(30))
					killAfter(a, b, 5+rng.IntN(40), func(ctx context.Context, cfg Config, arm func()) error {
						m := b.start(cfg)
						m.stuck = true
						arm()
						_, err := m.Round(ctx)
						return err
					})
				}
				a.mutate(rng, a.root, rng.IntN(10))
				m := b.start(b.config(a))
				m.stuck = rng.IntN(4) > 0
				b.round(m)
				b.expect("differences", b.verify(b.config(a)))
			}
		})
	}
}
