package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// TestRemovedBucket: what a gateway has left in a former source does not block a round or a rollback.
func TestRemovedBucket(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		bucket := func(name string) {
			a.mkdir(name)
			a.mkdir(name + "/.eggss3-uploads")
			a.put(name+"/.eggss3-uploads/part", "x")
		}
		a.put("f", "x")
		bucket("old")
		b.round(b.start(b.config(a)))
		bucket("new")
		b.promote()
		require.NoError(b, b.c.Rmdir(b.Context(), b.root, "old"))
		a.follow("/")
		cfg := a.config(b)
		cfg.Rollback = true
		_, err := a.start(cfg).Round(a.Context())
		require.NoError(a, err)
		if got := list(a.T, a.live()); got["f"] == nil || got["old"] != nil || got["new"] != nil {
			a.Errorf("the replica has %v", got)
		}
	})
}

// TestInheritedFilesTag: each copy has the effective tag files of its directory, also where that comes from above the
// source's root, or from the default of a volume that becomes a plain directory.
func TestInheritedFilesTag(t *testing.T) {
	onSites(t, func(a, b *site) {
		ctx := a.Context()
		top := memcluster.Mkdir(a, a.c, eggs.Root, "top")
		require.NoError(a, a.c.SetPolicy(ctx, memcluster.MakeVolume(a, a.c, top, "sub", nil), nil, client.TagFiles))
		cfg := b.config(a)
		cfg.Source = a.c
		m := b.start(cfg)
		require.NoError(b, m.replica.w.Update(ctx, func(m *wire.Mirror) { m.SourcePath = "/top" }))
		for _, changeable := range []bool{true, false} {
			tags := &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
			require.NoError(a, a.c.SetPolicy(ctx, eggs.Root, tags, 0))
			b.round(m)
			for p, want := range map[string]bool{"": changeable, "sub": false} {
				if got, err := b.c.FreshPolicies(ctx, b.id(p)); err != nil || got.Files.Changeable != want {
					b.Fatalf("%q is changeable: %v, want %v; error: %v", p, got.Files.Changeable, want, err)
				}
			}
			if report, err := Verify(ctx, cfg, nil); err != nil || report.Differences > 0 {
				b.Fatalf("Verify: %+v, %v", report, err)
			}
		}
	})
}

// TestOtherSource: a cluster that was restored or replaced, another directory, or none stops the mirror. A resync then
// transfers only what differs.
func TestOtherSource(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		fill(a, b)
		restored := newSite(a.T, 0xc)
		g := list(a.T, a.live())["g"]
		restored.write(a.Context(), restored.root, "g", large("g"), client.CreateOptions{Mtime: g.Mtime})
		restored.put("d", large("d"))
		b.expectFatal(b.start(b.config(restored)), "restored from a backup", "--resync")
		other := b.config(a)
		other.Source = a.w.ConfinedClient(memcluster.MakeVolume(a, a.c, eggs.Root, "other", nil), client.Options{})
		b.expectFatal(b.start(other), "directory has been replaced", "--resync")
		b.round(b.start(b.config(a)))
		b.expectTransferred(b.resync(b.config(restored)), len(large("d")))

		b.promote()
		b.follow("/missing")
		b.expectFatal(b.start(b.config(a)), `no directory "/missing"`)
	})
}

// TestVolumeWithoutBase: a volume with files of its own is overwritten only by a resync, which can be interrupted. A
// volume does not follow a tree that contains it.
func TestVolumeWithoutBase(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		b.promote()
		b.follow("/")
		cfg := b.config(a)
		cfg.Source = b.c
		b.expectFatal(b.start(cfg), "contains the replica")

		b.promote()
		b.put("own", "own")
		b.follow("/")
		a.put("f", "f")
		cfg = b.config(a)
		b.expectFatal(b.start(cfg), "not empty", "--resync")
		cfg.Resync = true
		interrupt(b, cfg)
		b.round(b.start(b.config(a)))
		saved := b.snapshots(beforeFollow)
		b.expectContent(named(b.T, b.c, b.root, saved[len(saved)-1]), "own", "own")
	})
}

// TestSourceSnapshotIsGone: a round whose snapshot is removed, or replaced by one of the same name, leaves none of its
// files behind.
func TestSourceSnapshotIsGone(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		for range 2 { // the first round, and a later one
			a.put("passing", "x")
			interrupt(b, b.config(a))
			name := b.record().Round
			a.removeSnapshot(name)
			require.NoError(a, a.c.Unlink(a.Context(), a.root, "passing", 0))
			a.makeSnapshot(a.tenant, name)
			a.expect("the source's snapshots", []string{b.round(b.start(b.config(a))).Name}, a.snapshots("")...)
		}
	})
}

// TestSwappedSnapshots: no snapshot that a key creates under a round's name is taken for the mirror's own.
func TestSwappedSnapshots(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		m := fill(a, b)
		a.put("skipped", "a swapped base would hide this file")
		for _, side := range []*site{a, b} {
			name := b.record().Base
			side.removeSnapshot(name)
			side.makeSnapshot(side.tenant, name)
			b.expectFatal(m, "no longer has the snapshot "+name, "--resync")
			_, err := Verify(b.Context(), b.config(a), nil)
			b.expectError(err, "no longer has the snapshot")
			b.resync(b.config(a))
			m = b.start(b.config(a))
		}

		a.put("d/f", "2")
		a.put("g", "2")
		interrupt(b, b.config(a))
		planted := b.makeSnapshot(b.tenant, b.record().Round)
		require.NoError(b, b.tenant.HoldSnapshot(b.Context(), planted, true))
		require.NoError(b, b.c.ScheduleSnapshots(b.Context(), b.root, client.SnapshotPeriod{Name: "hourly", Keep: 2}))
		time.Sleep(61 * time.Minute)
		b.expect("scheduled snapshots of part of a round", b.snapshots("hourly"))
		b.round(b.start(b.config(a)))
		b.expect("the scheduled snapshot", describe(b.T, named(b.T, b.c, b.root, b.snapshots("hourly")[0])),
			describe(a.T, a.live())...)

		// Before a failback there is no record, and the tenant owns the snapshot of the former source.
		name := b.promote().Base
		a.put("g", "3")
		a.removeSnapshot(name)
		a.makeSnapshot(a.tenant, name)
		a.follow("/")
		cfg := a.config(b)
		a.expectFatal(a.start(cfg), "differs from the source's", `checksum of "/g"`, "--rollback")
		cfg.Rollback = true
		a.round(a.start(cfg))
	})
}

// TestPruning: a mirror removes neither another pair's snapshots nor held ones, and goes on with a new key of the
// source.
func TestPruning(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		c := newSite(a.T, 0xc)
		c.follow("/")
		fill(a, b)
		held, others := b.record().Base, c.round(c.start(c.config(a))).Name
		require.NoError(b, b.c.HoldSnapshot(b.Context(), client.NamedSnapshot{Root: b.root, Name: held}, true))
		key, err := a.w.Key.IssueIn(a.root, auth.Client, "next")
		require.NoError(a, err)
		source, err := client.New(client.Options{Router: a.w, Key: key, Network: a.w.Network})
		require.NoError(a, err)
		defer source.Close()
		m := b.start(Config{Source: source, Replica: b.c, Volume: b.root})
		first := b.round(m)
		report := b.round(m)
		if report.Time <= first.Time || report.Written+report.Updated+report.Removed+report.Transferred != 0 {
			b.Fatalf("a round without changes: %+v", report)
		}
		b.expect("left over", report.Leftover, held)
		b.expect("the source's snapshots", a.snapshots(""), held, others, report.Name)
		b.expect("the replica's snapshots", b.snapshots(roundPrefix), held, report.Name)
	})
}

// TestEmptiedSource: a replica without a schedule keeps a tree that the source has lost, for a limited time. Renames
// and small removals keep nothing.
func TestEmptiedSource(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		m := fill(a, b)
		require.NoError(a, a.c.Rename(a.Context(), a.root, "d", a.root, "e", false))
		require.NoError(a, a.c.Unlink(a.Context(), a.root, "g", 0))
		report := b.round(m)
		b.expect("saved", report.Saved)
		b.expectTransferred(report, 0)
		var want []string
		for i := range 2 {
			for j := range i * (maxRemovalSnapshots - 1) { // as if there had been that many removals
				b.makeSnapshot(b.c, fmt.Sprint(beforeRemoval, j))
			}
			a.put("f", "")
			b.round(m)
			if i == 0 {
				want = describe(b.T, b.live())
			}
			memcluster.Empty(a, a.c, a.root)
			saved := b.round(m).Saved
			b.expect("saved", saved, b.snapshots(beforeRemoval)[len(b.snapshots(beforeRemoval))-1])
		}
		kept := b.snapshots(beforeRemoval)
		b.expect("the saved tree", describe(b.T, named(b.T, b.c, b.root, kept[0])), want...)
		first, err := b.c.SnapshotContaining(b.Context(), b.root, kept[0])
		if err != nil || len(kept) != maxRemovalSnapshots || first.Expires-first.Time != eggs.Time(keepRemoved) {
			b.Fatalf("%d snapshots, the first is %+v, %v", len(kept), first, err)
		}
	})
}

// TestVolumesAndGateway: volumes below the source become plain directories, and the gateway's entries are skipped.
func TestVolumesAndGateway(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		a.mkdir(".eggss3")
		a.put(".eggss3/settings", "x")
		a.put("f", "f")
		cfg := b.config(a)
		cfg.Source = a.c
		b.round(b.start(cfg))
		b.expect("differences", b.verify(cfg))
		if all := list(b.T, b.live()); len(all) != 3 || all["v"].IsVolume() {
			b.Fatalf("the replica has %q", describe(b.T, b.live()))
		}
	})
}

// TestUnreadableFiles: they keep their old copy and stop synced, and are tried again, even after a rename. Too many
// fail the round.
func TestUnreadableFiles(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		m := fill(a, b)
		synced, broken := b.record().Synced, eggs.E("test", eggs.IO, "")
		partial := func(want ...string) {
			b.Helper()
			report, err := m.Round(b.Context())
			require.NoError(b, err)
			record := b.record()
			b.expect("failed", slices.Concat(report.Failed, record.Failed), slices.Concat(want, want)...)
			if record.Synced != synced || record.Base != report.Name {
				b.Fatalf("a partial round leaves the record %v", record)
			}
		}
		a.put("d/f", large("2"))
		a.put("g", large("2"))
		a.put("inline", "readable")
		a.put("n\xff", large("3"))
		_, err := a.c.Link(a.Context(), a.root, "n\xff", a.id("d"), "link")
		require.NoError(a, err)
		a.failDisks(broken)
		for range 2 {
			partial("d/f", "d/link", "g", "n\xff")
			b.expectContent(b.live(), "d/f", large("f"))
			b.expectContent(b.live(), "inline", "readable")
		}
		_, err = Verify(b.Context(), b.config(a), func(d Difference) {
			if !d.Unreadable {
				b.Errorf("unexpected: %+v", d)
			}
		})
		require.NoError(b, err)
		a.failDisks(nil)
		require.NoError(a, a.c.Rename(a.Context(), a.root, "g", a.root, "renamed", false))
		b.round(m)

		synced = b.record().Synced
		for i := range maxFailedBytes/250 + 1 {
			a.put(fmt.Sprintf("%0250d", i), large("x"))
		}
		a.failDisks(broken)
		_, err = m.Round(b.Context())
		if b.expectError(err, "cannot read more than"); IsFatal(err) || b.record().Error == "" {
			b.Fatalf("%v is fatal, or not recorded", err)
		}
		require.NoError(a, a.c.Unlink(a.Context(), a.root, strings.Repeat("0", 250), 0))
		a.failDisks(nil)
		if b.round(m).Resumed {
			b.Fatal("the round has not given way to one without the removed file")
		}

		a.put("d/f", large("4"))
		a.failDisks(broken)
		synced = b.record().Synced
		partial("d/f")
		b.expect("failed at the promotion", b.promote().Failed, "d/f")
	})
}

// TestLostAnswers: a round succeeds or can be repeated when answers of either coordinator are lost or refused.
func TestLostAnswers(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		m := fill(a, b)
		for _, side := range []*site{a, b} {
			a.put("g", b.record().Base)
			side.w.Lose(wire.MethodCdc, 1<<30)
			if _, err := m.Round(b.Context()); err == nil || IsFatal(err) {
				b.Fatalf("a round without answers: %v", err)
			}
			side.w.Calm()
			a.expect("the source's snapshots", []string{b.round(m).Name}, a.snapshots("")...)
		}
	})
}

// TestUnreadableFileIsRenamed: the replica's last readable version of a file outlasts the round that removes its path.
func TestUnreadableFileIsRenamed(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		for _, name := range []string{"1", "2", "3", "4"} {
			a.put(name, name)
		}
		a.put("f", large("version one "))
		m := b.start(b.config(a))
		first := b.round(m)
		a.put("f", large("version two, longer "))
		require.NoError(a, a.c.Rename(a.Context(), a.root, "f", a.root, "g", true))
		for _, d := range a.w.Disks() {
			d.Lose()
		}
		for range 2 {
			report, err := m.Round(b.Context())
			require.NoError(b, err)
			b.expect("the failed files", report.Failed, "g")
		}
		b.expectContent(named(b.T, b.c, b.root, first.Name), "f", large("version one "))
	})
}

// TestRecordedError: the record is shown to users, so its error names no Go function and no inode.
func TestRecordedError(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		m := b.start(b.config(a))
		a.put("f", large("f"))
		require.NoError(b, b.c.SetPolicy(b.Context(), b.root, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1}}, 0))
		_, err := m.Round(b.Context())
		if text := b.record().Error; !strings.HasPrefix(text, `"/f": quota exceeded`) || !b.record().LackedSpace {
			b.Fatalf("the record has %q after %v", text, err)
		}
		require.NoError(a, a.tenant.Close())
		_, err = m.Round(b.Context())
		b.expectError(err, "client.")
		if text := b.record().Error; !strings.HasPrefix(text, "the source: ") || strings.Contains(text, "client.") {
			b.Fatalf("the record has %q", text)
		}
	})
}

// TestProgressWithinFile: the count of transferred bytes does not wait for the next call, which a large file delays.
func TestProgressWithinFile(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		a.put("f", large("f"))
		var planned Progress
		cfg := b.config(a)
		cfg.Progress = func(p Progress) {
			if p.Files == 0 {
				planned = p
			}
		}
		b.expectTransferred(b.round(b.start(cfg)), int(planned.Transferred()))
	})
}

func (s *site) failDisks(err error) {
	for _, d := range s.w.Disks() {
		d.Fail(err)
	}
}

// expectFatal runs a round that has to stop, record why, and leave the tree alone.
func (s *site) expectFatal(m *Mirror, words ...string) {
	s.Helper()
	tree, snapshots := describe(s.T, s.live()), s.snapshots("")
	_, err := m.Round(s.Context())
	s.expectError(err, words...)
	if !IsFatal(err) || !strings.Contains(s.record().Error, words[0]) {
		s.Fatalf("%v is not fatal, or the record has %q", err, s.record().Error)
	}
	s.expect("the tree after a refusal", describe(s.T, s.live()), tree...)
	s.expect("the snapshots after a refusal", s.snapshots(""), snapshots...)
}

func (s *site) expectContent(tree treesync.Tree, p, want string) {
	s.Helper()
	if a := list(s.T, tree)[p]; a == nil || string(testtree.Content(s.T, tree.View, a)) != want {
		s.Fatalf("%s is missing, or does not have %.20q", p, want)
	}
}

// resync runs a round with Resync, and checks that it has saved the replica's last round.
func (s *site) resync(cfg Config) Report {
	s.Helper()
	want := describe(s.T, named(s.T, s.c, s.root, s.record().Base))
	cfg.Resync = true
	m := s.start(cfg)
	report := s.round(m)
	s.expect("the saved tree", describe(s.T, named(s.T, s.c, s.root, report.Saved[0])), want...)
	next := s.round(m)
	s.expect("saved by the next round", next.Saved)
	s.expect("the replica's rounds", s.snapshots(roundPrefix), next.Name)
	return report
}
