package storecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memstore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// fillWithEverything creates each kind of name, inode and attribute.
func (s *site) fillWithEverything() {
	ctx := s.Context()
	s.put("", "caf\u00e9/f", "cafe\u0301/f", `a\b`, "a/b", "a.b", "link.rclonelink", "new\nline", "new\u240aline", "%\xff")
	s.put(string(make([]byte, 200<<10)), "private/sparse", strings.Repeat(strings.Repeat("n", 255)+"/", 17)+"deep")
	s.must(s.c.Symlink(ctx, s.job.Root, "link", "../\xfe", client.CreateOptions{UID: 3}))
	s.must(s.c.Link(ctx, s.job.Root, "a.b", s.at("private"), "second"))
	w, err := s.c.Create(ctx, s.job.Root, "fifo", client.CreateOptions{Special: eggs.Special{Type: syscall.S_IFIFO}})
	require.NoError(s, err)
	s.must(w.Close(ctx))
	list := acl.ACL{
		{Tag: acl.Owner, Rights: 7},
		{Tag: acl.User, Rights: 4, ID: 9},
		{Tag: acl.OwningGroup},
		{Tag: acl.Mask, Rights: 4},
		{Tag: acl.Other},
	}.Encode()
	require.NoError(s, errors.Join(
		s.c.SetXattr(ctx, s.at("a/b"), acl.Access, list, false, false),
		s.c.SetXattr(ctx, s.at("a/b"), "user.DOSATTRIB", []byte{0, 0xff}, false, false),
		s.c.SetXattr(ctx, s.at("private"), acl.Default, list, false, false),
		s.c.SetPolicy(ctx, s.at("empty"), &wire.Policies{
			Quota: &wire.QuotaPolicy{MaxBytes: 5}, History: &wire.HistoryPolicy{MaxBytes: 7},
		}, 0),
	))
	s.must(s.c.SetAttr(ctx, s.at("private"), client.SetAttr{UID: new(uint32(5)), Mode: new(uint32(0o2700))}))
}

// Private files came back readable for everyone, and of two similar names only one.
func TestEverythingComesBack(t *testing.T) {
	onSite(t, func(s *site) {
		s.fillWithEverything()
		s.copy()
		s.expectRestorable()
		require.NoError(s, s.c.SetPolicy(s.Context(), s.at("a"), memcluster.Policy(0, 3), 0))
		s.must(s.c.SetAttr(s.Context(), s.at("a.b"), client.SetAttr{Mode: new(uint32(0o4711))}))
		s.expect("uploads for attributes", s.copy())
		s.expectRestorable()
	})
}

func TestPoliciesComeBackOrAreNamed(t *testing.T) {
	onSite(t, func(s *site) {
		setFiles := func(changeable bool) {
			p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
			require.NoError(s, s.c.SetPolicy(s.Context(), eggs.Root, p, 0))
		}
		setFiles(true)
		memcluster.MakeVolume(s, s.c, s.job.Root, "volume", nil)
		s.put(inBlocks, "wide/f")
		wide := &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 1 << 20, D: 12, P: 4}}}
		require.NoError(s, s.c.SetPolicy(s.Context(), s.at("wide"), &wire.Policies{Span: wide}, 0))
		s.job.CrossVolumes = true
		s.copy()
		setFiles(false)
		dir := s.restore("volume: it was a volume, and is now a plain directory", "wide: set the policy span")
		s.expectContent(dir, "wide/f", inBlocks+"wide/f")
		if p, err := s.c.FreshPolicies(s.Context(), dir); err != nil || !p.Files.Changeable {
			s.Fatalf("the inherited tag is lost: %+v, %v", p.Files, err)
		}
	})
}

// A confined key cannot set the tags of its root, which is no problem if they are right.
func TestRestoreWithConfinedKey(t *testing.T) {
	onSite(t, func(s *site) {
		s.job.Root = memcluster.MakeVolume(s, s.c, eggs.Root, "from", nil)
		s.put("", "f")
		s.copy()
		to := memcluster.MakeVolume(s, s.c, eggs.Root, "to", nil)
		s.must(Restore(s.Context(), s.job.Options, &target.Cluster{Client: s.w.ConfinedClient(to, client.Options{}), Dir: to}))
		s.expectProblems()
		s.expect("restored", s.describe(to), s.describe(s.job.Root)...)
	})
}

func TestDamagedObjects(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "flipped", "linked", "long", "missing")
		s.must(s.c.Link(s.Context(), s.job.Root, "linked", s.job.Root, "second"))
		s.copy()
		s.store.Objects["tree/flipped"][0]++
		s.store.Objects["tree/linked"] = nil
		s.store.Objects["tree/long"] = []byte("long+")
		delete(s.store.Objects, "tree/missing")
		if report, err := Verify(s.Context(), s.job.Options); err != nil || report.Failures != 4 {
			s.Fatalf("got %+v, %v", report, err)
		}
		s.problems = nil
		s.job.SkipDamaged = true
		dir := s.restore("flipped: not restored", "long: not restored", "missing: not restored")
		s.expectContent(dir, "linked", "linked")
		if got := s.describe(dir); len(got) != 3 {
			s.Fatalf("restored %q", got)
		}
		s.job.Resync = true
		s.expect("uploads", s.copy(), "next/flipped", "next/linked", "next/long", "next/missing")
		s.expectRestorable()
	})
}

func expectRefusedManifest(t *testing.T, store *memstore.Store) {
	t.Helper()
	dir := t.TempDir()
	_, err := Restore(t.Context(), Options{Store: store}, &target.Local{Path: dir + "/target"})
	if written, _ := os.ReadDir(dir); !errors.Is(err, manifest.ErrDamaged) || len(written) > 0 {
		t.Fatalf("got %v, and the entries %v", err, written)
	}
}

func TestDamagedManifestIsRefused(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "a")
		s.copy()
		keys := s.store.Keys(manifest.Dir)
		for i, key := range keys {
			for _, damage := range []func(){
				func() { delete(s.store.Objects, key) },
				func() { s.store.Objects[key][20]++ },
				func() { s.store.Objects[key] = s.store.Objects[keys[1-i]] },
			} {
				damage()
				expectRefusedManifest(s.T, s.store)
				s.job.Resync = false
				if _, err := Copy(s.Context(), s.job); !errors.As(err, new(Refusal)) {
					s.Fatal(err)
				}
				s.job.Resync = true
				s.expect("uploads", s.copy())
				s.expectRestorable()
			}
		}
	})
}

// These manifests have the right checksums.
func TestNoEntryLeavesTheTarget(t *testing.T) {
	dir := func(p manifest.Text) *manifest.Entry { return &manifest.Entry{Path: p, Mode: syscall.S_IFDIR} }
	link := func(p manifest.Text) *manifest.Entry {
		return &manifest.Entry{Path: p, Mode: syscall.S_IFLNK, Target: ".."}
	}
	placed := &manifest.Entry{Path: "f", Mode: syscall.S_IFREG}
	placed.Content = manifest.Content{Place: "..", SHA256: strings.Repeat("0", 64)}
	for name, all := range map[string][]*manifest.Entry{
		"a name is dot-dot":            {dir(""), dir(".."), dir("../x")},
		"a path is absolute":           {dir(""), dir(manifest.Text(t.TempDir()))},
		"a name has a zero byte":       {dir(""), dir("..\x00")},
		"a parent is a symlink":        {dir(""), link("a"), dir("a/x")},
		"a symlink is a directory too": {dir(""), link("a"), dir("a"), dir("a/x")},
		"a symlink comes back later":   {dir(""), link("a"), dir("b"), dir("a")},
		"a parent is missing":          {dir(""), dir("a/x")},
		"the root is a symlink":        {link(""), dir("x")},
		"an object is outside":         {dir(""), placed},
	} {
		t.Run(name, func(t *testing.T) {
			store := memstore.New()
			w := manifest.NewWriter(store, nil)
			for _, e := range all {
				require.NoError(t, w.Add(t.Context(), e))
			}
			sum, _, err := w.Finish(t.Context())
			require.NoError(t, err)
			require.NoError(t, (&Record{Snapshot: &Snapshot{}, Manifest: sum}).write(t.Context(), store))
			expectRefusedManifest(t, store)
		})
	}
}

// interrupted is a target that fails just before the end.
type interrupted struct{ target.Target }

func (i interrupted) FinishDir(ctx context.Context, e *manifest.Entry) error {
	if e.Path == "" {
		return io.ErrClosedPipe
	}
	return i.Target.FinishDir(ctx, e)
}

func (s *site) restoreUntilInterrupted(to target.Target) {
	s.fillWithEverything()
	s.copy()
	if _, err := Restore(s.Context(), s.job.Options, interrupted{to}); !errors.Is(err, io.ErrClosedPipe) {
		s.Fatal(err)
	}
	delete(s.store.Objects, "tree/private/sparse") // it must not be needed again
}

func (s *site) expectNotEmpty(to target.Target) {
	if _, err := Restore(s.Context(), s.job.Options, to); err == nil || !strings.Contains(err.Error(), "not empty") {
		s.Fatalf("a restore over a tree: %v", err)
	}
}

func TestRestoreIntoClusterContinues(t *testing.T) {
	onSite(t, func(s *site) {
		dir, _ := s.newDir()
		to := &target.Cluster{Client: s.c, Dir: dir}
		s.restoreUntilInterrupted(to)
		s.must(Restore(s.Context(), s.job.Options, to))
		s.expectProblems()
		s.expectNotEmpty(to)
		s.expect("restored", s.describe(dir), s.describe(s.job.Root)...)
	})
}

func TestLocalRestoreContinuesAndFollowsNoSymlink(t *testing.T) {
	needs.Root(t)
	onSite(t, func(s *site) {
		outside, to := s.TempDir(), &target.Local{Path: s.TempDir()}
		defer to.Close()
		s.restoreUntilInterrupted(to)
		require.NoError(s, errors.Join(os.RemoveAll(to.Path+"/a"), os.Symlink(outside, to.Path+"/a"),
			os.Truncate(to.Path+"/a.b", 0)))
		s.must(Restore(s.Context(), s.job.Options, to))
		s.expectProblems("a/b: open its directory", "a: mkdir", "a: set the attributes")
		s.expectNotEmpty(to)
		if written, _ := os.ReadDir(outside); len(written) > 0 {
			s.Fatalf("wrote %v through a symlink", written)
		}
		if got, err := os.ReadFile(to.Path + "/private/second"); string(got) != "a.b" {
			s.Fatalf("the truncated file has %q, %v", got, err)
		}
	})
}

// A file with hard links came back without its own tags, and followed the directory of its first path.
func TestLinkedFilesKeepTheirPolicies(t *testing.T) {
	onSite(t, func(s *site) {
		ctx := s.Context()
		changeable := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
		require.NoError(s, s.c.SetPolicy(ctx, s.at("logs"), changeable, 0))
		s.put("", "logs/f")
		file, err := s.c.Link(ctx, s.at("logs"), "f", s.job.Root, "first")
		require.NoError(s, err)
		policiesIn := func(dir eggs.InodeID) []string {
			e, err := s.c.Lookup(ctx, dir, "first")
			require.NoError(s, err)
			p, err := s.c.FreshPolicies(ctx, e.Anchor)
			require.NoError(s, err)
			return []string{fmt.Sprint(p)}
		}
		s.copy()
		s.expect("by the oldest name", policiesIn(s.restore()), policiesIn(s.job.Root)...)

		own := &wire.Policies{Files: &wire.FilesPolicy{}, Snapshot: &wire.SnapshotPolicy{KeepVersions: 7}}
		require.NoError(s, s.c.SetPolicy(ctx, file.Anchor, own, 0))
		s.expect("uploads", s.copy())
		s.expect("with own tags", policiesIn(s.restore()), policiesIn(s.job.Root)...)
	})
}

// After a missing object was put back, the restore refused its own directory as not empty.
func TestRestoreContinuesWithRepairedObjects(t *testing.T) {
	onSite(t, func(s *site) {
		s.fillWithEverything()
		s.copy()
		dir, _ := s.newDir()
		targets := []target.Target{&target.Cluster{Client: s.c, Dir: dir}}
		if needs.Privileged(t) {
			local := &target.Local{Path: s.TempDir()}
			defer local.Close()
			targets = append(targets, local)
		}
		for _, to := range targets {
			delete(s.store.Objects, "tree/a/b")
			if report, err := Restore(s.Context(), s.job.Options, to); err != nil || !report.Unfinished {
				s.Fatalf("got %+v, %v", report, err)
			}
			s.expectProblems("a/b: not restored")
			s.store.Objects["tree/a/b"] = []byte("a/b")
			s.must(Restore(s.Context(), s.job.Options, to))
			s.expectProblems()
			s.expectNotEmpty(to)
		}
		s.expect("restored", s.describe(dir), s.describe(s.job.Root)...)
	})
}

// A local tree has all names, also beyond PATH_MAX, with their owners, modes, times and link counts.
func TestEverythingComesBackLocally(t *testing.T) {
	needs.Root(t)
	onSite(t, func(s *site) {
		s.fillWithEverything()
		s.copy()
		to := &target.Local{Path: s.TempDir()}
		defer to.Close()
		s.must(Restore(s.Context(), s.job.Options, to))
		s.expectProblems()
		root, err := os.OpenRoot(to.Path)
		require.NoError(s, err)
		defer root.Close()
		for p, want := range testtree.List(s, s.c, s.job.Root) {
			info, err := root.Lstat(path.Clean(p))
			require.NoError(s, err)
			got := info.Sys().(*syscall.Stat_t)
			sameOwner := got.Uid == want.UID && got.Gid == want.GID
			sameMode := got.Mode&0o7777 == want.Mode || want.Symlink != ""
			sameFile := info.IsDir() || uint64(got.Nlink) == max(want.Links, 1)
			if !sameOwner || !sameMode || !sameFile || got.Mtim.Nano() != int64(want.Mtime) {
				s.Errorf("%q is %+v, want %+v", p, got, want)
			}
		}
	})
}
