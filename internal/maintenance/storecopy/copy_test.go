package storecopy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memstore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// One lost file stopped all later runs, and a chmod or a resync destroyed its copy.
func TestLostFilesKeepTheirCopies(t *testing.T) {
	onSite(t, func(s *site) {
		s.put(inBlocks, "chmod", "replaced", "dir/moved")
		s.copy()
		s.put("new"+inBlocks, "replaced", "added")
		s.loseBlocks()
		s.must(s.c.SetAttr(s.Context(), s.at("chmod"), client.SetAttr{Mode: new(uint32(0o600))}))
		s.rename("dir", "renamed")
		s.put("", "z-later")
		added, moved, replaced := "added: not copied", "renamed/moved: copy kept", "replaced: earlier copy kept"
		s.expect("uploads", s.copy(added, moved, replaced), "tree/z-later")
		s.job.Resync = true
		s.expect("uploads of a resync", s.copy(added, "chmod: copy kept", moved, replaced))
		dir := s.restore(added, replaced)
		s.expectContent(dir, "chmod", inBlocks+"chmod")
		s.expectContent(dir, "replaced", inBlocks+"replaced")
		s.expectContent(dir, "renamed/moved", inBlocks+"dir/moved")

		s.job.Resync = false
		s.remove("added", "chmod", "renamed/moved", "replaced")
		s.copy()
		s.expectRestorable()
	})
}

func TestRefusedUploadsAreRetried(t *testing.T) {
	onSite(t, func(s *site) {
		refuse := func(parts ...string) {
			s.store.Fault = func(key string) error {
				_, exists := s.store.Objects[key]
				isLeftover := exists && strings.HasPrefix(key, "next/")
				if !isLeftover && slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(key, p) }) {
					return objects.BadName(key)
				}
				return nil
			}
		}
		s.put("old", "bad", "good")
		s.copy()
		s.put("new", "bad", "good")
		refuse("/bad", "other/")
		s.copy("bad: earlier copy kept")
		s.expect("exceptions", []string{string(s.store.Objects[exceptionsKey])}, "earlier copy kept: bad\n")
		dir := s.restore("bad: earlier copy kept")
		s.expectContent(dir, "bad", "oldbad")
		s.expectContent(dir, "good", "newgood")

		s.put("", "too-long")
		refuse("tree/bad", "/too-long")
		s.copy()
		s.expectRestorable()
	})
}

func TestKilledRunRestoresToOneSnapshot(t *testing.T) {
	for _, resync := range seed.Sample(t, []bool{false}, []bool{false, true}) {
		onSite(t, func(s *site) {
			for changes := 0; ; changes += seed.Sample(t, 3, 1) {
				s.newJob()
				s.put("old", "changed", `odd\`, "removed", "to-dir", "to-file/f")
				s.copy()
				before, err := ReadRecord(s.Context(), s.store)
				require.NoError(s, err)
				want := s.describe(s.job.Root)
				s.remove("removed", "to-dir", "to-file/f", "to-file")
				s.put("new", "added", "changed", `odd\`, "to-dir/f", "to-file")

				s.store.KillAfter(changes)
				s.job.Resync = resync
				if _, err = Copy(s.Context(), s.job); err == nil {
					return
				} else if !errors.Is(err, memstore.ErrKilled) {
					s.Fatal(err)
				}
				s.store.KillAfter(0) // the next run is killed too
				s.job.Resync = false
				_, _ = Copy(s.Context(), s.job)
				s.store.Fault = nil
				after, err := ReadRecord(s.Context(), s.store)
				require.NoError(s, err)
				if after.Snapshot.Name != before.Snapshot.Name {
					want = s.describe(s.job.Root)
				}
				s.expect(fmt.Sprint("restored after change ", changes), s.describe(s.restore()), want...)

				s.remove("added")
				s.copy()
				s.expect("objects", s.store.Keys("tree/"), "tree/changed", "tree/to-dir/f", "tree/to-file")
				s.expectRestorable()
				if left, err := s.c.NamedSnapshots(s.Context(), s.job.Root); err != nil || len(left) != 1 {
					s.Fatalf("the snapshots are %v, %v", left, err)
				}
			}
		})
	}
}

func TestFirstRunContinuesAtItsCheckpoint(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "a", "b", "c", "d", "e")
		s.store.Fault = func(key string) error {
			if key == "tree/d" {
				s.store.KillAfter(0)
			}
			return nil
		}
		if _, err := Copy(s.Context(), s.job); !errors.Is(err, memstore.ErrKilled) {
			s.Fatal(err)
		}
		s.store.Fault = nil
		s.expectContent(s.restore(": the first run has not finished"), "c", "c")
		s.expect("uploads", s.copy(), "tree/d", "tree/e")
		s.expectRestorable()
	})
}

func TestFormat1GetsAManifestWithoutUploads(t *testing.T) {
	onSite(t, func(s *site) {
		for _, noMD5 := range []bool{false, true} {
			s.newJob()
			s.store.NoMD5 = noMD5
			s.put("", "equal", "rotten")
			s.put(inBlocks, "lost")
			base, err := s.c.MakeSnapshot(s.Context(), s.job.Root, "rclone-j-19990101T000000.000000000Z",
				client.SnapshotOptions{})
			require.NoError(s, err)
			record, _ := json.Marshal(map[string]any{"format": 1, "job": "j", "snapshot": snapshotOf(base)})
			s.store.Objects = map[string][]byte{
				recordKey: record, "tree/equal": []byte("equal"), "tree/rotten": []byte("ROTTEN"),
				"tree/lost": []byte(inBlocks + "lost"), "tree/stray": nil,
			}
			s.loseBlocks()
			s.rename("lost", "moved")
			s.expect("uploads", s.copy("lost: earlier copy kept", "moved: earlier copy kept"), "next/rotten")
			s.expectContent(s.restore("moved: earlier copy kept"), "moved", inBlocks+"lost")
		}
	})
}

// The files were looked up through the old symlink, so the record counted too few, and later deletions were refused.
func TestDirectoryReplacesItsSymlink(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "v1/a", "v1/b", "v1/c", "v1/d")
		s.must(s.c.Symlink(s.Context(), s.job.Root, "cur", "v1", client.CreateOptions{}))
		s.copy()
		s.remove("cur")
		s.rename("v1", "cur")
		s.copy()
		s.job.AllowDeletes = false
		s.remove("cur/a", "cur/b")
		s.copy()
		s.expect("objects", s.store.Keys("tree/"), "tree/cur/c", "tree/cur/d")
	})
}

func TestChangeRewritesOnlyItsParts(t *testing.T) {
	needs.Time(t)
	onSite(t, func(s *site) {
		s.job.BatchFiles = 100
		for i := range 600 {
			name := fmt.Sprintf("d%d/%03d", i/100, i)
			s.put("", name)
			require.NoError(s, s.c.SetXattr(s.Context(), s.at(name), "user.x", make([]byte, 3500), false, false))
		}
		s.copy()
		before := s.store.Keys(manifest.Dir)
		s.put("new", "d3/300")
		s.expect("uploads", s.copy(), "next/d3/300")
		shared := selected(s.store.Keys(manifest.Dir), func(key string) bool { return slices.Contains(before, key) })
		if len(before) < 6 || len(shared) < len(before)-3 {
			s.Fatalf("%d of the manifest's %d objects are shared", len(shared), len(before))
		}
		s.expectRestorable()
	})
}

func TestDoubtChangesNothing(t *testing.T) {
	onSite(t, func(s *site) {
		for want, cause := range map[string]func(){
			"would delete 2 of the 3": func() { s.remove("a", "b") },
			"would delete 3 of the 3": func() { s.remove("a", "b", "c"); s.job.Resync = true },
			"belongs to the job":      func() { s.job.Name = "other" },
			"--take-over":             func() { s.job.Host = "other" },
			"another cluster":         func() { s.job.ClusterID = "other" },
			"lacks the snapshot":      func() { s.job.Root, s.job.Source = s.newDir() },
			"changed or emptied":      func() { clear(s.store.Objects) },
			"is not empty":            func() { s.newJob(); s.store.Objects["foreign"] = nil },
			"upgrade it":              func() { s.store.Objects[recordKey] = []byte(`{"format":3}`) },
			"set CROSS_VOLUMES":       func() { memcluster.MakeVolume(s, s.c, s.job.Root, "v", nil) },
		} {
			s.newJob()
			s.job.AllowDeletes, s.job.ClusterID = false, "first"
			s.put("", "a", "b", "c", ".eggss3/users/secret")
			s.copy()
			cause()
			before := maps.Clone(s.store.Objects)
			if _, err := Copy(s.Context(), s.job); err == nil || !strings.Contains(err.Error(), want) {
				s.Errorf("got %v, want %q", err, want)
			}
			if !maps.EqualFunc(before, s.store.Objects, slices.Equal) {
				s.Errorf("%s: the store has changed", want)
			}
		}
	})
}

// The run deleted the only copy of a file whose new version was unreadable, if its directory was renamed too.
func TestEarlierCopyFollowsItsDirectory(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("old", "dir/sub/f")
		s.copy()
		s.put(inBlocks, "dir/sub/f", "dir/sub/new")
		s.rename("dir", "renamed")
		s.loseBlocks()
		problems := []string{"renamed/sub/f: earlier copy kept", "renamed/sub/new: not copied"}
		for range 2 {
			s.copy(problems...)
			s.expectContent(s.restore(problems...), "renamed/sub/f", "olddir/sub/f")
		}
	})
}
