package treesync

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

var plain = client.CreateOptions{Mode: 0o644, Mtime: 1}

// pagedView lists two entries at a time, and calls before ahead of each page.
type pagedView struct {
	client.API
	before func(dir eggs.InodeID)
}

func (v pagedView) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, _ int, attrs bool) (
	[]client.Entry, eggs.InodeID, bool, error,
) {
	v.before(dir)
	return v.API.ReadDir(ctx, dir, after, 2, attrs)
}

// TestDiffPages: listings whose pages end at different names are merged.
func TestDiffPages(t *testing.T) {
	onSite(t, func(s *site) {
		ctx, dir := s.Context(), memcluster.Mkdir(s, s.c, s.root, "d")
		moved := memcluster.Mkdir(s, s.c, s.root, "from")
		s.put(moved, "f", "", plain)
		for i := range 12 {
			s.put(dir, fmt.Sprint(i), "", plain)
		}
		old := s.snapshot()
		for i := range 4 {
			require.NoError(s, s.c.Unlink(ctx, dir, fmt.Sprint(3*i), 0))
			s.put(dir, fmt.Sprint("new", i), "", plain)
		}
		require.NoError(s, s.c.Rename(ctx, s.root, "from", s.root, "to", false))
		now := s.snapshot()
		s.checkDiff(Tree{pagedView{old.View, func(eggs.InodeID) {}}, s.root}, now)
		s.checkDiff(now, Tree{pagedView{old.View, func(eggs.InodeID) {}}, s.root})
	})
}

// TestSnapshotRemovedDuringDiff: the collector frees the new snapshot in the middle of the walk, and with it a
// file. The missing names must not look deleted.
func TestSnapshotRemovedDuringDiff(t *testing.T) {
	onSite(t, func(s *site) {
		ctx, dir := s.Context(), memcluster.Mkdir(s, s.c, s.root, "d")
		old := s.snapshot()
		s.put(dir, "f", "text", plain)
		now := s.snapshot()
		require.NoError(s, s.c.Unlink(ctx, dir, "f", 0))
		var once sync.Once
		view := pagedView{now.View, func(id eggs.InodeID) {
			if id == dir {
				once.Do(func() {
					made, _ := client.SnapshotOf(now.View)
					err := s.c.RemoveSnapshot(ctx, made)
					_, gcErr := gc.NewCollector(gc.Config{Client: s.c}).CollectAll(ctx)
					if err != nil || gcErr != nil {
						s.Error(err, gcErr)
					}
				})
			}
		}}
		changes, err := Diff(ctx, old, Tree{view, s.root}, DiffOptions{})
		if changes != nil || !errors.Is(err, eggs.Stale) {
			s.Fatalf("got %v, %v", changes, err)
		}
	})
}

// TestRestoreSharesSpans: a large file with a hole is restored without a new block. A file whose content was changed
// in a way that keeps size and mtime is found without reading a block.
func TestRestoreSharesSpans(t *testing.T) {
	onSite(t, func(s *site) {
		ctx := s.Context()
		w, err := s.c.CreateFile(ctx, s.root, "sparse", plain)
		require.NoError(s, err)
		_, err = w.Write([]byte(strings.Repeat("x", 100_000)))
		require.NoError(s, errors.Join(err, w.WriteZeros(4<<20)))
		_, err = w.Close(ctx)
		require.NoError(s, err)
		s.put(s.root, "f", strings.Repeat("a", 100_000), plain)
		old := s.snapshot()
		want := describe(s.T, old)
		require.NoError(s, s.c.Unlink(ctx, s.root, "sparse", 0))
		s.put(s.root, "f", strings.Repeat("a", 99_999)+"b", plain)
		before := s.w.Blocks()
		s.expect("restore", slices.Concat(s.restore(old)), "create sparse", "replace f", "update ")
		s.expect("second restore", slices.Concat(s.restore(old)))
		a, err := s.c.Walk(ctx, "/t/sparse")
		if s.w.Blocks() != before || err != nil || len(a.Holes) == 0 {
			s.Errorf("%d blocks were written; %+v, %v", s.w.Blocks()-before, a, err)
		}
		s.expectTree("the restored tree", Tree{s.c, s.root}, want)
	})
}

// TestRestoreLeavesAlone: volumes that were created, removed or swapped, and the gateway's entries are not touched.
func TestRestoreLeavesAlone(t *testing.T) {
	onSite(t, func(s *site) {
		ctx, volumes := s.Context(), map[string]eggs.InodeID{}
		for _, name := range []string{"kept", "x", "y", "gone"} {
			volumes[name] = memcluster.MakeVolume(s, s.c, s.root, name, nil)
			s.put(volumes[name], name, "text", plain)
		}
		s.put(s.root, ".eggss3-old", "", plain)
		old := s.snapshot()
		for _, name := range []string{"kept", "gone"} {
			require.NoError(s, s.c.Unlink(ctx, volumes[name], name, 0))
		}
		require.NoError(s, errors.Join(s.c.RemoveVolume(ctx, s.root, "gone"), s.c.Unlink(ctx, s.root, ".eggss3-old", 0),
			s.c.Rename(ctx, s.root, "x", s.root, "z", false), s.c.Rename(ctx, s.root, "y", s.root, "x", false)))
		s.put(memcluster.Mkdir(s, s.c, memcluster.Mkdir(s, s.c, s.root, "bucket"), ".eggss3"), "part", "", plain)
		actions, failures := s.restore(old)
		s.expect("actions", actions, "create kept/kept", "update ", "update kept")
		denied := ": " + eggs.Permission.String()
		s.expect("failures", failures,
			"bucket: "+eggs.NotEmpty.String(), "gone"+denied, "x"+denied, "y"+denied, "z"+denied)

		flat := ApplyOptions{FlattenVolumes: true}
		_, failures = s.apply(s.diff(Tree{}, old), Destination{s.c, eggs.Root, "copy"}, flat)
		s.expect("failures of a copy", failures)
		if a, err := s.c.Walk(ctx, "/copy/gone/gone"); err != nil || a.Volume != 0 {
			s.Errorf("the copy has %+v, %v", a, err)
		}
	})
}

// TestRestoreWithLimits: a directory gets its policies back, also a quota that it exceeds. A locked object is replaced,
// and stays protected. A full quota fails only its files, and the callback can end the run.
func TestRestoreWithLimits(t *testing.T) {
	onSite(t, func(s *site) {
		ctx, dir := s.Context(), memcluster.Mkdir(s, s.c, s.root, "d")
		s.put(dir, "f", "more than the quota", plain)
		s.put(s.root, "object", "old", plain)
		quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1}, Inline: &wire.InlinePolicy{MaxSize: 77}}
		require.NoError(s, s.c.SetPolicy(ctx, dir, quota, 0))
		old := s.snapshot()
		require.NoError(s, errors.Join(s.c.RemoveAll(ctx, dir), s.c.Rmdir(ctx, s.root, "d")))
		s.put(s.root, "object", "locked", client.CreateOptions{ObjectLock: eggs.ObjectLock{LegalHold: true}})
		s.expect("restore", slices.Concat(s.restore(old)), "create d", "create d/f", "replace object", "update ")
		a, err := s.c.Walk(ctx, "/t/d")
		if err != nil || a.Policies.GetQuota().GetMaxBytes() != 1 || a.Policies.GetInline().GetMaxSize() != 77 {
			s.Fatalf("policies %v, %v", a.Policies, err)
		}
		if versions, err := s.c.Versions(ctx, s.root, "object"); err != nil ||
			!slices.ContainsFunc(versions, func(v client.Version) bool { return v.ObjectLock.LegalHold }) {
			s.Fatalf("versions %+v, %v", versions, err)
		}

		require.NoError(s, s.c.Unlink(ctx, a.ID, "f", 0))
		s.put(s.root, "surplus", "", plain)
		o := ApplyOptions{Source: s.c, Content: SharedSpans{s.c}}
		o.Failed = func(_ string, err error) error { return err }
		if err := Apply(ctx, s.diff(s.snapshot(), old), Destination{s.c, s.root, ""}, o); !errors.Is(err, eggs.Quota) {
			s.Fatalf("got %v", err)
		}
		require.NoError(s, s.c.SetPolicy(ctx, a.ID, &wire.Policies{Quota: &wire.QuotaPolicy{}}, 0))
		s.expect("without the quota", slices.Concat(s.restore(old)), "create d/f", "remove surplus", "update ", "update d")
	})
}

// TestRestoreWithEqualChecksums: a file with the size, the mtime and the CRC-32C of the original may still differ.
func TestRestoreWithEqualChecksums(t *testing.T) {
	sealed := func(fill string, n int) string {
		b := bytes.Repeat([]byte(fill), n)
		return string(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))))
	}
	onSite(t, func(s *site) {
		write := func(fill string) {
			for _, n := range []int{10, 30_000, 200_000} {
				s.put(s.root, fmt.Sprint(n), sealed(fill, n), client.CreateOptions{Mtime: 1e18})
			}
		}
		write("a")
		want := s.snapshot()
		write("b")
		actions, _ := s.restore(want)
		s.expect("the restore", actions, "replace 10", "replace 200000", "replace 30000", "update ")
		actions, _ = s.restore(want)
		s.expect("its repetition", actions)
	})
}
