package main

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/fuse"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// contentsOf describes each name of a tree.
func contentsOf(t *testing.T, tree fs.FS, top string) map[string]string {
	all := map[string]string{}
	require.NoError(t, fs.WalkDir(tree, top, func(p string, e fs.DirEntry, err error) error {
		name := strings.TrimPrefix(p, top)
		switch {
		case err != nil:
		case e.IsDir():
			all[name] = "directory"
		case e.Type() == fs.ModeSymlink:
			all[name], err = fs.ReadLink(tree, p)
		default:
			var text []byte
			text, err = fs.ReadFile(tree, p)
			all[name] = "file " + string(text)
		}
		return err
	}))
	return all
}

// twinTrees are a tree on a mount and a local copy, with a working directory in each.
type twinTrees struct {
	mountScript
	rand    *rand.Rand
	name    string   // of the trees, in /home and in local
	local   string   // a directory
	localWD *os.File // it follows renames, as the working directory of this process does
}

// twinDepth keeps the paths of a test inside its trees.
const twinDepth = "1/2/3/4/5/6/7/8"

func newTwinTrees(s mountScript, mount string, n uint64) *twinTrees {
	w := &twinTrees{mountScript: s, rand: rand.New(rand.NewPCG(n, 0)), name: fmt.Sprint("t", n), local: s.TempDir()}
	wd := path.Join(w.name, twinDepth, "a")
	for _, top := range []string{mount, w.local} {
		for _, dir := range []string{"a/a", "b", "../b/c"} {
			require.NoError(s, os.MkdirAll(path.Join(top, wd, dir), 0o755))
			require.NoError(s, os.WriteFile(path.Join(top, wd, dir, "f"), []byte(dir), 0o644))
		}
		require.NoError(s, os.Symlink("a/a", path.Join(top, wd, "c")))
	}
	var err error
	w.localWD, err = os.Open(path.Join(w.local, wd))
	require.NoError(s, err)
	s.Cleanup(func() { w.localWD.Close() })
	s.Chdir(path.Join(mount, wd))
	return w
}

func (w *twinTrees) path() string {
	names := []string{"a", "b", "c"}
	p := []string{"", "", "", "", "../", "./"}[w.rand.IntN(6)]
	for w.rand.IntN(3) == 0 {
		p += names[w.rand.IntN(len(names))] + []string{"/", "/", "/", "/../"}[w.rand.IntN(4)]
	}
	return p + names[w.rand.IntN(len(names))]
}

// lines returns a command line of eggs, and the same for coreutils.
func (w *twinTrees) lines(step int) (ours, theirs string) {
	from, to := w.path(), w.path()
	switch w.rand.IntN(12) {
	case 0, 1, 2, 3, 4:
		ours = "mv " + from + " " + to
	case 5:
		ours = "rm -r " + to
	case 6, 7:
		ours = "mkdir " + to
	case 8:
		ours = "mkdir -p " + to
	case 9:
		ours = "ln -s " + from + " " + to
	case 10:
		return "cp -r " + from + " " + to, "cp -r --remove-destination " + from + " " + to
	default:
		file := filepath.Join(w.TempDir(), "f")
		require.NoError(w, os.WriteFile(file, fmt.Append(nil, step), 0o644))
		return "put " + file + " " + to, "cp --remove-destination " + file + " " + to
	}
	return ours, ours
}

// coreutils runs a command in the local working directory.
func (w *twinTrees) coreutils(line string) ([]byte, error) {
	words := strings.Fields(line)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), w.localWD.Fd())
	return cmd.CombinedOutput()
}

// TestRandomRelativePaths: each command has the effect that coreutils have on a local copy, or is refused and changes
// nothing. The kernel's cached names once chose the directories, so that a swap of two trees deleted both.
func TestRandomRelativePaths(t *testing.T) {
	needs.Time(t)
	s := newMountScript(t)
	mount := s.mount(fuse.Config{})
	const steps = 40
	runs, effects := 0, 0
	for n := range seed.Runs(t, 5) {
		w, history := newTwinTrees(s, mount, n), ""
		want := contentsOf(t, os.DirFS(w.local), w.name)
		runs++
		for step := range steps {
			ours, theirs := w.lines(step)
			for _, p := range strings.Fields(ours)[1:] {
				_, _ = os.Stat(p) // fills the kernel's cache
			}
			code, out := runCommand(t, append(strings.Fields(ours), s.flags...))
			history += fmt.Sprintf("%s: exit code %d %s\n", ours, code, out)
			got := contentsOf(t, eggsfs.New(s.c), "home/"+w.name)
			if code != cli.ExitOK && maps.Equal(got, want) {
				continue
			}
			said, err := w.coreutils(theirs)
			want = contentsOf(t, os.DirFS(w.local), w.name)
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d:\n%sleaves %v\nwant   %v\ncoreutils: %v %s", n, history, got, want, err, said)
			}
			effects++
			if _, err := w.coreutils("pwd -P"); err != nil { // the working directory was removed
				break
			}
		}
	}
	if effects < runs {
		t.Errorf("only %d commands of %d runs succeeded", effects, runs)
	}
}
