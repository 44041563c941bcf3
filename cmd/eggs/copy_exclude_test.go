package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// localTree makes a directory with files.
func localTree(t *testing.T, files string) string {
	top := t.TempDir()
	for _, name := range strings.Fields(files) {
		name = filepath.Join(top, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, nil, 0o644))
	}
	return top
}

func namesBelow(t *testing.T, top string) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(top), ".", func(p string, _ fs.DirEntry, err error) error {
		names = append(names, p)
		return err
	}))
	return names
}

// TestExcludeAsRsync: put, get and cp with --delete and --verify leave what rsync leaves.
func TestExcludeAsRsync(t *testing.T) {
	needs.Programs(t, "rsync")
	const source = "src/a.o src/a.c src/build/x src/sub/build/x src/sub/b.o src/sub/deep/build src/.git/HEAD"
	const before = "src/old.o src/old.c src/build/y src/gone/c src/gone/deep/c.o src/all/gone .git/HEAD old.o old.c"
	for _, patterns := range []string{
		"*.o", "build", "build/", "/build", "/src/build", "sub/build", "sub/*", "[!a].o .git", "deep/", "src",
	} {
		for _, from := range []string{"/src", "/src/."} {
			if patterns == "/build" && from == "/src" { // see TestExcludeGuards
				continue
			}
			s, flags := newCommandScript(t), "-r --delete --exclude "+strings.ReplaceAll(patterns, " ", " --exclude ")
			src, want := localTree(t, source), localTree(t, before)
			if out, err := exec.Command("rsync", strings.Fields(flags+" "+src+from+" "+want)...).CombinedOutput(); err != nil {
				t.Fatalf("rsync: %v: %s", err, out)
			}
			s.run(exitOK, "put -r "+src+"/src /src")
			for command, line := range map[string]string{"put": src + from + " /put", "cp": from + " /cp", "get": from} {
				got := localTree(t, before)
				if command == "get" {
					s.run(exitOK, "get --verify "+flags+" "+line+" "+got, "--exclude has left out")
				} else {
					s.run(exitOK, "put -r "+got+" /"+command)
					s.run(exitOK, command+" --verify "+flags+" "+line, "--exclude has left out")
					got = t.TempDir()
					s.run(exitOK, "get -r /"+command+"/. "+got)
				}
				if got, want := namesBelow(t, got), namesBelow(t, want); !slices.Equal(got, want) {
					t.Errorf("%s %s %s leaves\n%v\nand rsync\n%v", command, flags, from, got, want)
				}
			}
		}
	}
}

func TestExcludeGuards(t *testing.T) {
	s := newCommandScript(t)
	share := localTree(t, ".snapshot/hourly/f f d/.snapshot/f")
	s.run(exitOK, "put -r --verify --exclude .snapshot "+share+" /share", "has left out 2 names")
	s.run(exitFailure, "put -r --delete --exclude .snapshot "+localTree(t, ".snapshot/f")+"/. /share", "is empty")
	s.run(exitOK, "stat /share/f")
	s.run(exitFailure, "put -r --delete --exclude /f "+share+" /share", "matches nothing")
	s.run(exitFailure, "cp -r --exclude /share/d /share /new", "leave that out")
	s.run(exitUsage, "put --exclude x "+share+"/f /f", "needs -r")
	for _, pattern := range []string{"/", "a/**", "[[:digit:]]", "./a", "a//b", "[a"} {
		s.run(exitUsage, "cp -r /share /new --exclude "+pattern, "--exclude")
	}
	out := captureOutput(t, func() {
		(&options{}).sayHowToResume("put", copyFlags{recursive: true, exclude: []string{"*.o"}}, []string{"a"}, "/b", false)
	})
	if !strings.Contains(out, "eggs put -r --exclude '*.o' a/. /b") {
		t.Errorf("the command to resume: %s", out)
	}
}
