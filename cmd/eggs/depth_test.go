package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/fuse"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// treeLines are further lines for TestRequestsAreLinearInDepth. UP leads from the working directory almost up to the
// mount point, and MOUNTED is the directory d as a local path.
var treeLines = []string{
	"ls -lR @d", "chmod -R g+w @d", "chown -R 1:1 @d", "get -r @d LOCAL", "put -r MOUNTED @new", "undelete -r @removed",
	"stat @UP.",
}

// chain makes directories below each other, each with a file, and returns the last one.
func (s mountScript) chain(dir eggs.InodeID, depth int) eggs.InodeID {
	for range depth {
		clitest.Write(s.T, s.c, dir, "f", "text")
		dir = memcluster.Mkdir(s, s.c, dir, "c")
	}
	return dir
}

// treeFor makes the tree of pathLines in a directory, with chains of some depth where a line needs them.
func (s mountScript) treeFor(line, top string, depth int) {
	dir := memcluster.Mkdir(s, s.c, s.attr(path.Dir(top)).ID, path.Base(top))
	d := memcluster.Mkdir(s, s.c, dir, "d")
	if strings.Contains(line, "@d") || strings.Contains(line, "MOUNTED") {
		s.chain(d, depth)
	}
	memcluster.MakeVolume(s, s.c, dir, "v", nil)
	clitest.Write(s.T, s.c, dir, "f", "text")
	clitest.Write(s.T, s.c, dir, "gone", "text")
	require.NoError(s, s.c.Unlink(s.Context(), dir, "gone", 0))
	if strings.HasPrefix(line, "snapshot ") {
		s.run(cli.ExitOK, "snapshot make "+top+"/d s")
	}
	if strings.Contains(line, "@removed") {
		s.chain(memcluster.Mkdir(s, s.c, dir, "removed"), depth)
		s.run(cli.ExitOK, "rm -r "+top+"/removed")
	}
}

func (s mountScript) requests() (n int) {
	for _, m := range []wire.Method{wire.MethodShard, wire.MethodShardQuery, wire.MethodCdc, wire.MethodCdcQuery} {
		n += s.w.Count(m)
	}
	return n
}

// TestRequestsAreLinearInDepth: a relative path was resolved from the root again for each of its names, and a copy out
// of a mount checked all ancestors of each directory. Each command runs ten times as deep, on a tree as deep again.
func TestRequestsAreLinearInDepth(t *testing.T) {
	needs.Time(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	lines := slices.Concat(treeLines, pathLines)
	costs := map[int][]int{}
	for _, depth := range []int{10, 100} {
		t.Run(fmt.Sprint(depth), func(t *testing.T) { // a cluster for each, since some commands read all of it
			s := newMountScript(t)
			below := strings.Repeat("/c", depth)
			s.chain(s.attr("/home").ID, depth)
			s.run(cli.ExitOK, "policy set --yes /home quota=1TiB") // commands look for the path of a quota
			mount := s.mount(fuse.Config{})
			for i, line := range lines {
				line, fails := strings.CutPrefix(line, "!")
				name := fmt.Sprint("tree", i)
				s.treeFor(line, path.Join("/home", below, name), depth)
				local := path.Join(mount, below, name)
				t.Chdir(local)
				words := strings.NewReplacer("@", "", "LOCAL", localTree(t, "given"), "NAME", name, "KEY", s.flags[3],
					"MOUNTED", local+"/d", "UP", strings.Repeat("../", depth)).Replace(line)
				before := s.requests()
				if code, out := runCommand(t, append(strings.Fields(words), s.flags...)); (code != cli.ExitOK) != fails {
					t.Errorf("%s: exit code %d: %s", line, code, out)
				}
				costs[depth] = append(costs[depth], s.requests()-before)
			}
		})
	}
	for i := range min(len(costs[10]), len(costs[100])) {
		shallow, deep := costs[10][i], costs[100][i]
		t.Logf("%s: %d and %d requests", lines[i], shallow, deep)
		if deep > 15*shallow {
			t.Errorf("%s makes %d requests at depth 10, and %d at depth 100", lines[i], shallow, deep)
		}
	}
}
