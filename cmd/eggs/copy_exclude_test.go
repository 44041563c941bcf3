package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// localTree makes a directory with files.
func localTree(t *testing.T, files string) string {
	top := t.TempDir()
	for name := range strings.FieldsSeq(files) {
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
		"src/build sub/b.o", "*/build",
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
			s.run(cli.ExitOK, "put -r "+src+"/src /src")
			for command, line := range map[string]string{"put": src + from + " /put", "cp": from + " /cp", "get": from} {
				got := localTree(t, before)
				if command == "get" {
					s.run(cli.ExitOK, "get --verify "+flags+" "+line+" "+got, "--exclude has left out")
				} else {
					s.run(cli.ExitOK, "put -r "+got+" /"+command)
					s.run(cli.ExitOK, command+" --verify "+flags+" "+line, "--exclude has left out")
					got = t.TempDir()
					s.run(cli.ExitOK, "get -r /"+command+"/. "+got)
				}
				if got, want := namesBelow(t, got), namesBelow(t, want); !slices.Equal(got, want) {
					t.Errorf("%s %s %s leaves\n%v\nand rsync\n%v", command, flags, from, got, want)
				}
			}
		}
	}
}

// TestExcludeInNewNameAsRsync: a copy to a new name has what rsync puts below the source's name. A pattern that began
// with that name excluded nothing.
func TestExcludeInNewNameAsRsync(t *testing.T) {
	needs.Programs(t, "rsync")
	s := newCommandScript(t)
	src := localTree(t, "proj/a proj/secrets/k proj/sub/secrets/k proj/sub/gen/x proj/sub/b proj/p/x") + "/proj"
	s.run(cli.ExitOK, "put -r "+src+" /proj")
	for i, pattern := range []string{
		"proj/secrets", "*/secrets", "p*/sub/gen/", "proj/a/", "proj/*/secrets", "sub/gen", "other/secrets", "/*/a",
	} {
		for j, suffix := range []string{"", "/", "/."} {
			want, from, below := t.TempDir(), src, "/proj"
			if suffix == "/." {
				from, below = src+suffix, ""
			}
			if out, err := exec.Command("rsync", "-r", "--exclude", pattern, from, want).CombinedOutput(); err != nil {
				t.Fatalf("rsync: %v: %s", err, out)
			}
			for command, from := range map[string]string{"put": src, "cp": "/proj", "get": "/proj"} {
				line := fmt.Sprintf("%s -r --verify --exclude %s %s%s ", command, pattern, from, suffix)
				got, to := t.TempDir()+"/new", fmt.Sprint("/", command, i, "-", j)
				if command == "get" {
					s.run(cli.ExitOK, line+got)
				} else {
					s.run(cli.ExitOK, line+to)
					s.run(cli.ExitOK, "get -r "+to+" "+got)
				}
				if got, want := namesBelow(t, got), namesBelow(t, want+below); !slices.Equal(got, want) {
					t.Errorf("%sleaves\n%v\nand rsync\n%v", line, got, want)
				}
			}
		}
	}
	s.run(cli.ExitOK, "cp -r --exclude p* /proj /single")
	s.run(cli.ExitOK, "stat /single/a")
}

func TestExcludeGuards(t *testing.T) {
	s := newCommandScript(t)
	share := localTree(t, ".snapshot/hourly/f f d/.snapshot/f")
	s.run(cli.ExitOK, "put -r --verify --exclude .snapshot "+share+" /share", "has left out 2 names")
	s.run(cli.ExitFailure, "put -r --delete --exclude .snapshot "+localTree(t, ".snapshot/f")+"/. /share", "is empty")
	s.run(cli.ExitOK, "stat /share/f")
	s.run(cli.ExitFailure, "put -r --delete --exclude /f "+share+" /share", "matches nothing")
	s.run(cli.ExitFailure, "cp -r --exclude /share/d /share /new", "leave that out")
	s.run(cli.ExitUsage, "put --exclude x "+share+"/f /f", "needs -r")
	for _, pattern := range []string{"/", "a/**", "[[:digit:]]", "./a", "a//b", "[a"} {
		s.run(cli.ExitUsage, "cp -r /share /new --exclude "+pattern, "--exclude")
	}
}
