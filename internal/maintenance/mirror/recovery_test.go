package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// differences returns what Verify finds, in order.
func (s *site) differences(source *site) (found []string) {
	s.Helper()
	_, err := Verify(s.Context(), s.config(source), func(d Difference) {
		found = append(found, fmt.Sprintf("%s: %s %s/%s", d.Path, d.Property, d.Source, d.Replica))
	})
	require.NoError(s, err)
	slices.Sort(found)
	return found
}

// stopRound ends a round when it has written so many files.
func (s *site) stopRound(source *site, files int64) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	cfg := s.config(source)
	cfg.Progress = func(p Progress) {
		if p.Files >= files {
			cancel()
		}
	}
	if _, err := s.start(cfg).Round(ctx); err == nil {
		s.Fatal("the round was finished")
	}
}

func (s *site) setPolicy(dir eggs.InodeID, p *wire.Policies) {
	s.Helper()
	require.NoError(s, s.c.SetPolicy(s.Context(), dir, p, 0))
}

func (s *site) setQuota(bytes uint64) {
	go usage.NewReporter(usage.Config{Client: s.c}).Run(s.Context())
	s.setPolicy(s.root, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: bytes}})
}

// TestLostFiles: a resync kept files of which one block had survived, no round fetched them, and Verify called them
// equal.
func TestLostFiles(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		names := []string{"at-source", "known", "renamed", "unnoticed"}
		for _, name := range names {
			a.put(name, large(name + strings.Repeat(".", 40))[:64<<10])
		}
		m := b.start(b.config(a))
		b.round(m)
		for _, name := range names[1:] {
			b.w.LoseContent(b.c, b.id(name), name != "unnoticed")
		}
		b.expect("differences", b.differences(a),
			"known: content readable/lost", "renamed: content readable/lost", "unnoticed: content readable/lost")
		_, err := Promote(b.Context(), b.c, b.root)
		b.expectError(err, `"/known", "/renamed"`, "--force")

		require.NoError(a, a.c.Rename(a.Context(), a.root, "renamed", a.root, "moved", false))
		for _, want := range []int64{2, 0} {
			if report, err := m.Round(b.Context()); err != nil || report.Written != want {
				b.Fatalf("%+v, %v; want %d files", report, err, want)
			}
		}
		b.expect("after a round", b.differences(a), "unnoticed: content readable/lost")
		cfg := b.config(a)
		cfg.Resync = true
		if report := b.round(b.start(cfg)); report.Written != 1 {
			b.Errorf("the resync: %+v", report)
		}

		a.w.LoseContent(a.c, a.id("at-source"), true)
		b.expect("after a loss at the source", b.differences(a), "at-source: content lost/readable")
		b.w.LoseContent(b.c, b.id("known"), true)
		report, err := ForcePromote(b.Context(), b.c, b.root)
		require.NoError(b, err)
		b.expect("the promotion's lost files", report.Lost, "known")
	})
}

// TestPromoteFullReplica: undoing a round wrote small files again, and the limit stored refused every file.
func TestPromoteFullReplica(t *testing.T) {
	onSites(t, func(a, b *site) {
		a.put("small", large("old"))
		a.put("tiny", "old")
		b.round(b.start(b.config(a)))
		want := describe(a.T, a.live())
		a.put("small", large("new"))
		a.put("tiny", "new")
		b.stopRound(a, 2)
		b.w.SetFull(b.c, true)
		report := &wire.ReportStored{Volume: uint64(b.root), Bytes: 2}
		_, err := b.c.Shard(b.Context(), b.root.Shard(), &wire.Verb{Verb: &wire.Verb_ReportStored{ReportStored: report}})
		require.NoError(b, err)
		b.setPolicy(b.root, &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: 1}})
		b.promote()
		b.expect("the promoted tree", describe(b.T, b.live()), want...)
	})
}

// TestTreeThatFits: after a rename or a replacement of a data set, every round exceeded the quota.
func TestTreeThatFits(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		b.setQuota(10_000)
		a.mkdir("d")
		a.put("d/f", large("data"))
		m := b.start(b.config(a))
		b.round(m)
		time.Sleep(time.Minute)
		require.NoError(a, a.c.Rename(a.Context(), a.root, "d", a.root, "e", false))
		if report := b.round(m); report.Transferred != 0 {
			b.Errorf("the rename: %+v", report)
		}
		time.Sleep(time.Minute)
		memcluster.Empty(a, a.c, a.root)
		a.put("other", large("other"))
		if report := b.round(m); report.Transferred != 10_000 {
			b.Errorf("the replacement: %+v", report)
		}
	})
}

// TestFailingRoundGivesWay: a round failed for ever on a file that the source had removed since. The next one keeps what
// is still right, and frees the rest.
func TestFailingRoundGivesWay(t *testing.T) {
	needs.Time(t)
	for _, hasBase := range []bool{false, true} {
		onSites(t, func(a, b *site) {
			b.setQuota(100_000)
			b.setPolicy(b.root, &wire.Policies{Snapshot: memcluster.Policy(time.Hour, 0).Snapshot})
			m := b.start(b.config(a))
			if hasBase {
				b.round(m)
			}
			a.mkdir("d")
			a.put("d/stays", large("stays"))
			a.put("d/leaves", large("leaves"))
			a.put("d/too-large", strings.Repeat("x", 200_000))
			if _, err := m.Round(b.Context()); !errors.Is(err, eggs.Quota) {
				b.Fatalf("got %v", err)
			}
			leaves := b.id("d/leaves")
			for _, name := range []string{"leaves", "too-large"} {
				require.NoError(a, a.c.Unlink(a.Context(), a.id("d"), name, 0))
			}
			if hasBase {
				m = b.start(b.config(a))
			}
			report := b.round(m)
			if _, err := b.c.Stat(b.Context(), leaves); report.Transferred != 0 || !errors.Is(err, eggs.NotExist) {
				b.Errorf("%+v; the file that has left: %v", report, err)
			}
			b.expect("the source's snapshots", a.snapshots(""), report.Name)
		})
	}
}

// TestCopyOfReplica: a third site got half of a round, and its own time.
func TestCopyOfReplica(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		third := newSite(b.T, 0xc)
		third.follow("/")
		a.put("f", "old")
		b.stopRound(a, 1)
		onward := third.start(third.config(b))
		_, err := onward.Round(b.Context())
		third.expectError(err, "no finished round")

		finished := b.round(b.start(b.config(a)))
		want := describe(a.T, a.live())
		time.Sleep(time.Hour)
		a.mkdir("d")
		a.put("d/f", "new")
		a.put("f", "new")
		b.stopRound(a, 2)
		if report := third.round(onward); report.Time != finished.Time {
			b.Errorf("the copy is as of %v, and the replica as of %v", report.Time, finished.Time)
		}
		third.expect("the copy", describe(b.T, third.live()), want...)
		_, err = b.c.MakeSnapshot(b.Context(), b.id("d"), "s", client.SnapshotOptions{})
		b.expectError(err, "no finished round")

		whole := newSite(b.T, 0xd)
		whole.follow("/")
		above := whole.start(Config{Source: b.c, Replica: whole.c, Volume: whole.root})
		_, err = above.Round(b.Context())
		whole.expectError(err, "in the middle of a round")

		finished = b.round(b.start(b.config(a)))
		_, err = gc.NewCollector(gc.Config{Client: b.c}).CollectAll(b.Context())
		require.NoError(b, err)
		b.expect("the snapshot that has outlived its round", third.checkBase(b.tenant), want...)
		time.Sleep(time.Hour)
		third.round(onward)
		if report, err := above.Round(b.Context()); err != nil || report.Time != finished.Time {
			b.Errorf("the copy from above is as of %v, and the replica as of %v: %v", report.Time, finished.Time, err)
		}
	})
}

// TestPolicyOfLinkedFile: a log that was linked into an archive became write-once, and Verify saw no difference.
func TestPolicyOfLinkedFile(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		archive, logs := a.mkdir("archive"), a.mkdir("logs")
		a.put("logs/f", "line")
		_, err := a.c.Link(a.Context(), logs, "f", archive, "f")
		require.NoError(a, err)
		m := b.start(b.config(a))
		var file client.Attr
		for _, changeable := range []bool{true, false, true} {
			a.setPolicy(logs, &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}})
			b.round(m)
			file, err = b.c.Walk(b.Context(), "/v/logs/f")
			require.NoError(b, err)
			if p, err := b.c.FreshPolicies(b.Context(), file.Anchor); err != nil || p.Files.Changeable != changeable {
				b.Fatalf("got %+v, %v; want %t", p.Files, err, changeable)
			}
			b.expect("differences", b.differences(a))
		}
		wrong := &wire.Policies{Files: &wire.FilesPolicy{}}
		require.NoError(b, b.c.SetPolicy(m.replica.w.Context(b.Context()), file.Anchor, wrong, 0))
		b.round(m)
		if got := b.differences(a); len(got) != 1 || !strings.HasSuffix(got[0], "files policy changeable/write-once") {
			b.Errorf("differences: %q", got)
		}
	})
}

// TestFailingResyncGivesWay: the next attempt removed each file that the source had touched since, and could not write it
// again.
func TestFailingResyncGivesWay(t *testing.T) {
	onSites(t, func(a, b *site) {
		a.put("f", large("f"))
		b.round(b.start(b.config(a)))
		a.put("too-much", large("x"))
		b.w.SetFull(b.c, true)
		cfg := b.config(a)
		cfg.Resync = true
		m := b.start(cfg)
		_, err := m.Round(b.Context())
		b.expectError(err, "no space")
		_, err = a.c.SetAttr(a.Context(), a.id("f"), client.SetAttr{Mode: new(uint32(0o600))})
		require.NoError(a, errors.Join(err, a.c.Unlink(a.Context(), a.root, "too-much", 0)))
		b.round(m)
	})
}
