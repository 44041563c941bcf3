package storecopy

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/memstore"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// inBlocks is too long to be stored in a shard.
var inBlocks = strings.Repeat("content ", 8<<10)

// site is a cluster with a job that copies one of its directories.
type site struct {
	*testing.T
	w        *memcluster.World
	c        *client.Client
	store    *memstore.Store
	job      Job
	problems []string // as "PATH: FIRST CLAUSE"
	dirs     int
}

func onSite(t *testing.T, f func(*site)) {
	bubble.Run(t, func(t *testing.T) {
		s := &site{T: t}
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}
		s.w, s.c = memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
		s.newJob()
		f(s)
	})
}

func (s *site) newDir() (eggs.InodeID, string) {
	s.dirs++
	name := fmt.Sprint("d", s.dirs)
	return memcluster.Mkdir(s, s.c, eggs.Root, name), "/" + name
}

// newJob starts again with an empty source and an empty store.
func (s *site) newJob() {
	s.store = memstore.New()
	s.job = Job{Name: "j", Cluster: s.c, AllowDeletes: true, DeletionsFile: s.TempDir() + "/deleted"}
	s.job.Root, s.job.Source = s.newDir()
	s.job.Options = Options{Store: s.store, BatchFiles: 4, Spill: spill.Config{Memory: 2000}}
	s.job.Problem = func(path string, err error) {
		s.Log(path, err)
		clause, _, _ := strings.Cut(err.Error(), ":")
		s.problems = append(s.problems, path+": "+clause)
	}
}

func (s *site) must(_ any, err error) {
	s.Helper()
	require.NoError(s, err)
}

// at returns what is at a path of the source, and creates directories if there is nothing.
func (s *site) at(p string) eggs.InodeID {
	if p == "." {
		return s.job.Root
	}
	parent := s.at(path.Dir(p))
	if e, err := s.c.Lookup(s.Context(), parent, path.Base(p)); err == nil {
		return e.Target
	}
	return memcluster.Mkdir(s, s.c, parent, path.Base(p))
}

func (s *site) put(content string, paths ...string) {
	for _, p := range paths {
		o := client.CreateOptions{Mode: 0o640, UID: 7, GID: 8}
		testtree.Write(s.Context(), s, s.c, s.at(path.Dir(p)), path.Base(p), []byte(content+p), o)
	}
}

func (s *site) remove(paths ...string) {
	for _, p := range paths {
		if dir := s.at(path.Dir(p)); s.at(p).IsDir() {
			require.NoError(s, s.c.Rmdir(s.Context(), dir, path.Base(p)))
		} else {
			require.NoError(s, s.c.Unlink(s.Context(), dir, path.Base(p), 0))
		}
	}
}

func (s *site) rename(from, to string) {
	require.NoError(s, s.c.Rename(s.Context(), s.job.Root, from, s.job.Root, to, false))
}

func (s *site) loseBlocks() {
	for _, d := range s.w.Disks() {
		d.Lose()
	}
}

func (s *site) expect(what string, got []string, want ...string) {
	s.Helper()
	if !slices.Equal(got, want) {
		s.Fatalf("%s: got\n%s\nwant\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s *site) expectProblems(want ...string) {
	s.Helper()
	slices.Sort(s.problems)
	s.expect("problems", slices.Compact(s.problems), want...)
	s.problems = nil
}

// copy runs the job, and returns the keys of the content that it has uploaded.
func (s *site) copy(problems ...string) []string {
	s.Helper()
	s.store.Uploaded = nil
	record, err := Copy(s.Context(), s.job)
	require.NoError(s, err)
	s.expectProblems(problems...)
	files := len(s.store.Keys("tree/")) + len(s.store.Keys("other/")) + len(s.store.Keys("next/"))
	if !record.Complete || s.store.Fault == nil && record.Files != int64(files) {
		s.Fatalf("the record is %+v, and the store has %q", record, s.store.Keys(""))
	}
	return selected(s.store.Uploaded, func(key string) bool {
		return strings.Contains(key, "/") && !strings.HasPrefix(key, "manifest/") && !strings.HasPrefix(key, heldDir)
	})
}

func (s *site) restore(problems ...string) eggs.InodeID {
	s.Helper()
	dir, _ := s.newDir()
	s.must(Restore(s.Context(), s.job.Options, &target.Cluster{Client: s.c, Dir: dir}))
	s.expectProblems(problems...)
	return dir
}

func (s *site) describe(dir eggs.InodeID) []string {
	return testtree.Describe(s, s.c, testtree.List(s, s.c, dir), func(a *client.Attr) string {
		policies, _ := a.Policies.MarshalVT()
		return fmt.Sprintf("%q %x", a.Xattrs, policies)
	})
}

func (s *site) expectRestorable() {
	s.Helper()
	s.must(Verify(s.Context(), s.job.Options))
	s.expect("restored", s.describe(s.restore()), s.describe(s.job.Root)...)
}

func (s *site) expectContent(dir eggs.InodeID, p, want string) {
	s.Helper()
	if a := testtree.List(s, s.c, dir)[p]; a == nil || string(testtree.Read(s, s.c, a.ID)) != want {
		s.Fatalf("%s is missing, or has the wrong content", p)
	}
}
