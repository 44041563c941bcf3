package mirror

import (
	"context"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestFailback: after a failover the former source lists its own changes, discards them on request, and gets only what
// is new. Switchovers then work in both directions. Each side reaches the other with a confined key.
func TestFailback(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		fill(a, b)
		a.put("d/unsent", "only at a")
		require.NoError(a, a.c.Unlink(a.Context(), a.root, "g", 0))
		b.promote()
		b.put("new", large("n"))

		a.follow("/")
		cfg := a.config(b)
		a.expectFatal(a.start(cfg), "changes that the source lacks", `added "/d/unsent"`, `removed "/g"`, "--rollback")
		cfg.Rollback = true
		m := a.start(cfg)
		report := a.round(m)
		a.expectTransferred(report, len(large("n")))
		a.expectContent(named(a.T, a.c, a.root, report.Saved[0]), "d/unsent", "only at a")

		switchOver(b, a, m)
		switchOver(a, b, b.start(b.config(a)))
	})
}

// TestKilledRollback: whenever a rollback is killed, the next run finishes it, and the discarded changes are kept.
func TestKilledRollback(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		fill(a, b)
		for n, killed := 1, true; killed; n++ {
			b.promote()
			b.removeSnapshot(b.snapshots(beforeFollow)[0])
			require.NoError(b, b.c.Rename(b.Context(), b.root, "d", b.root, "moved", false))
			b.put("d", "discarded")
			b.follow("/")
			killed = killAfter(a, b, n, func(ctx context.Context, cfg Config, arm func()) error {
				cfg.Rollback = true
				m := b.start(cfg)
				arm()
				_, err := m.Round(ctx)
				return err
			})
			cfg := b.config(a)
			cfg.Rollback = b.record().Base == ""
			report := b.round(b.start(cfg))
			b.expectTransferred(report, 0)
			b.expectContent(named(b.T, b.c, b.root, b.snapshots(beforeFollow)[0]), "d", "discarded")
			b.expect("the snapshots", append(a.snapshots(""), b.snapshots(roundPrefix)...), report.Name, report.Name)
		}
	})
}

// TestKilledPromoteAndFollow: both can be repeated after a kill, and only Promote can go on with a promotion. Of their
// requests to all shards it tries a few.
func TestKilledPromoteAndFollow(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		fill(a, b)
		sawPromoting := false
		for _, n := range []int{1, 2, 100, 258, 260, 262, 264, 266, 268, 270, 272, 274, 400, 515, 770, 772, 773} {
			want := describe(b.T, b.live())
			a.put("d/f", large(b.record().Base))
			interrupt(b, b.config(a))
			killAfter(a, b, n, func(ctx context.Context, cfg Config, arm func()) error {
				arm()
				_, err := Promote(ctx, cfg.Replica, b.root)
				return err
			})
			if m, err := b.c.Mirror(b.Context(), b.root); err == nil {
				if m.State == wire.Mirror_PROMOTING {
					_, err := Start(b.Context(), b.config(a))
					b.expectError(err, "being promoted")
					sawPromoting = IsFatal(err)
				}
				b.promote()
			}
			b.expect("the promoted tree", describe(b.T, b.live()), want...)
			b.removeSnapshot(b.snapshots(beforeFollow)[0])
			killAfter(a, b, n, func(ctx context.Context, cfg Config, arm func()) error {
				arm()
				return Follow(ctx, cfg.Replica, b.root, []string{"other:3447"}, "/", time.Hour)
			})
			if len(b.snapshots(beforeFollow)) == 0 {
				b.follow("/")
			}
			b.expectReadOnly()
			b.round(b.start(b.config(a)))
		}
		if !sawPromoting {
			b.Fatal("no promotion was killed while it opened the shards")
		}
	})
}

// TestPromotionWithoutBase: part of a first round is not promoted by accident, and the refusal fences nobody.
func TestPromotionWithoutBase(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		if report := b.promote(); report.Base != "" || report.Time != 0 {
			b.Fatalf("a volume without a round gives %+v", report)
		}
		b.follow("/")
		a.put("f", "f")
		interrupt(b, b.config(a))
		token := b.record().Token
		_, err := Promote(b.Context(), b.c, b.root)
		b.expectError(err, "only part of a round", "--force")
		if b.expectReadOnly(); b.record().Token != token {
			b.Fatal("the refusal has fenced the mirror")
		}
		if report, err := ForcePromote(b.Context(), b.c, b.root); err != nil || !report.Incomplete {
			b.Fatalf("got %+v, %v", report, err)
		}
		b.put("writable", "")
		if _, err := Start(b.Context(), b.config(a)); !IsFatal(err) || eggs.KindOf(err) != eggs.NotExist {
			b.Fatalf("Start after a promotion: %v", err)
		}
	})
}

// TestFencedWriter: a process that was paused, between rounds or within one, changes nothing on either side.
func TestFencedWriter(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		state := func() []string {
			return append(append(describe(b.T, b.live()), a.snapshots("")...), b.snapshots("")...)
		}
		expectFenced := func(err error, want []string) {
			b.Helper()
			if !mirrors.IsFenced(err) || !IsFatal(err) {
				b.Fatalf("a fenced round: %v", err)
			}
			b.expect("after a fenced round", state(), want...)
		}
		paused := fill(a, b)
		a.put("new", "1")
		b.round(b.start(b.config(a)))
		want := state()
		_, err := paused.Round(b.Context())
		expectFenced(err, want)

		for _, takeOver := range []func(){func() { b.round(b.start(b.config(a))) }, func() { b.promote() }} {
			memcluster.Empty(a, a.c, a.id("d"))
			a.mkdir("d/sub")
			a.put("new", large(b.record().Base))
			a.put("d/inline", "2")
			cfg := b.config(a)
			cfg.Progress = func(p Progress) {
				if p.TotalFiles > 0 && p.Files == 0 {
					takeOver()
					want = state()
				}
			}
			_, err = b.start(cfg).Round(b.Context())
			expectFenced(err, want)
		}
	})
}

// fill gives the source a small tree, and runs the first round.
func fill(a, b *site) *Mirror {
	b.Helper()
	a.mkdir("d")
	a.put("d/f", large("f"))
	a.put("g", large("g"))
	m := b.start(b.config(a))
	b.round(m)
	return m
}

// switchOver makes the source the replica, and loses nothing.
func switchOver(from, to *site, m *Mirror) {
	to.Helper()
	from.put("last", large(to.record().Base))
	from.follow("/")
	from.expectReadOnly()
	want := describe(from.T, from.live())
	to.round(m)
	to.promote()
	to.expect("the new source", describe(to.T, to.live()), want...)
	to.put("first", large(from.snapshots(roundPrefix)[0]))
	report := from.round(from.start(from.config(to)))
	from.expectTransferred(report, len(large(report.Name)))
	from.expect("the replica's rounds", from.snapshots(roundPrefix), report.Name)
	// The former replica's last snapshot belongs to its cluster key.
	to.expect("the source's rounds", to.snapshots(roundPrefix), append(report.Leftover, report.Name)...)
}

func (s *site) expectReadOnly() {
	s.Helper()
	if _, err := s.c.Mkdir(s.Context(), s.root, "x", client.CreateOptions{}); eggs.KindOf(err) != eggs.ReadOnly {
		s.Fatalf("mkdir in a replica: %v", err)
	}
}

func (s *site) expectTransferred(report Report, want int) {
	s.Helper()
	if report.Transferred != int64(want) {
		s.Fatalf("%d bytes were transferred, want %d", report.Transferred, want)
	}
}

// interrupt leaves a round unfinished once it has written a file.
func interrupt(b *site, cfg Config) {
	b.Helper()
	ctx, kill := context.WithCancel(b.Context())
	defer kill()
	cfg.Progress = func(p Progress) {
		if p.Files > 0 {
			kill()
		}
	}
	if _, err := b.start(cfg).Round(ctx); err == nil || b.record().Round == "" {
		b.Fatalf("the round was not interrupted: %v", err)
	}
}
