package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestCopyContinuesAfterErrors: what can't be copied is reported and skipped, the rest is copied, and nothing is
// replaced by another kind.
func TestCopyContinuesAfterErrors(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, dir := w.Client(), t.TempDir()
	key, src := keyFile(t, w), filepath.Join(dir, "src")
	fsys := eggsfs.New(c)
	require.NoError(t, errors.Join(
		os.MkdirAll(src+"/dir", 0o755), os.WriteFile(src+"/dir/f", nil, 0o644),
		os.WriteFile(src+"/file", []byte("new"), 0o644), os.WriteFile(src+"/g", nil, 0o644), os.Symlink("x", src+"/l"),
		unix.Mkfifo(src+"/pipe", 0o600),
		fsys.MkdirAll("src/file", 0o755), fsys.WriteFile("src/dir", nil, 0o644), fsys.MkdirAll("src/l", 0o755),
		fsys.Symlink("dir", "src/g"),
	))
	run := func(line string) (int, string) {
		args := strings.Fields(strings.ReplaceAll(line, "LOCAL", dir))
		code, out := runCommand(t, append(args, "--cluster", w.Nodes[0].Addr, "--key-file", key))
		return code, strings.ReplaceAll(out, dir, "LOCAL")
	}
	code, out := run("put -r LOCAL/src /")
	for _, want := range []string{
		"eggs: /src/file: is a directory\n", "eggs: /src/dir: not a directory\n", "eggs: /src/l: is a directory\n",
		"LOCAL/src/pipe: left out, since it is a socket, pipe or device\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %s", want)
		}
	}
	if a, err := c.Walk(t.Context(), "/src/g"); code != cli.ExitPartly || err != nil || a.Symlink != "" {
		t.Errorf("exit code %d, %v, %v; it said\n%s", code, a, err, out)
	}
	require.NoError(t, errors.Join(os.MkdirAll(dir+"/out/src/dir", 0o755), os.Symlink(dir, dir+"/out/src/file")))
	code, out = run("get -r /src /no LOCAL/out")
	if st, err := os.Lstat(dir + "/out/src/g"); code != cli.ExitPartly || err != nil || !st.Mode().IsRegular() {
		t.Errorf("exit code %d, %v; it said\n%s", code, err, out)
	}
	for _, want := range []string{
		"eggs: mkdir LOCAL/out/src/file: file exists\n", "eggs: get LOCAL/out/src/dir: is a directory\n",
		"eggs: /no: does not exist\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it does not say %s", want)
		}
	}
	if code, out := run("put -r LOCAL/src /src/dir"); code != cli.ExitFailure || out != "eggs: /src/dir: not a directory\n" {
		t.Errorf("a copy of nothing has exit code %d; it said\n%s", code, out)
	}
	for line, want := range map[string]string{
		"cp -r /src /src":             "eggs: /src: a directory cannot be copied into itself\n",
		"put -r LOCAL/src/dir //":     "",
		"put LOCAL/src /x":            "eggs: LOCAL/src: is a directory: give -r to copy it\n",
		"put LOCAL/key LOCAL /x":      "eggs: LOCAL: is a directory: give -r to copy it\n",
		"put LOCAL/key - /x":          "eggs: put: standard input can only be copied alone, without -r\nTry 'eggs help put'.\n",
		"put LOCAL/key LOCAL/key /no": "eggs: /no: does not exist\n",
		"get /src LOCAL/x":            "eggs: /src: is a directory: give -r to copy it\n",
		"get /src /src/g LOCAL":       "eggs: /src: is a directory: give -r to copy it\n",
	} {
		if _, out := run(line); out != want {
			t.Errorf("eggs %s says\n%s\nwant\n%s", line, out, want)
		}
	}
}

// TestCopyFlags: --preserve and --verify reach each command, also for one file, and refuse what they cannot read again.
func TestCopyFlags(t *testing.T) {
	w, dir := memcluster.New(t, memcluster.Config{}), t.TempDir()
	key := keyFile(t, w)
	t.Chdir(dir)
	require.NoError(t, errors.Join(os.WriteFile("f", []byte("text"), 0o600), unix.Chmod("f", 0o4750),
		os.WriteFile("linked", nil, 0o600), os.Link("linked", "other"), unix.Mkfifo("pipe", 0o600), os.Mkdir("d", 0o755)))
	for _, x := range []struct {
		line string
		code int
		says string
	}{
		{"put --preserve --verify f /", cli.ExitOK, "--verify has passed"},
		{"cp --preserve --verify /f /g", cli.ExitOK, "--verify has passed"},
		{"get --preserve --verify /g g", cli.ExitOK, "--verify has passed"},
		{"put --verify f /plain", cli.ExitOK, "--verify has passed"},
		{"put --preserve --verify linked other pipe /", cli.ExitOK, "--verify has passed"},
		{"put --preserve linked /l", cli.ExitPartly, "eggs: /l: not preserved: link count (the source has 2 names"},
		{"put --preserve --exclusive f /", cli.ExitFailure, "eggs: /f: exists already"},
		{"put --preserve d /", cli.ExitFailure, "give -r to copy it"},
		{"put --verify - /x", cli.ExitUsage, "--verify needs a file, not standard input"},
		{"put --verify pipe /x", cli.ExitFailure, "pipe: not a regular file"},
		{"get --preserve /f -", cli.ExitUsage, "--preserve needs a file, not standard output"},
		{"get --verify /f pipe", cli.ExitFailure, "pipe: not a regular file"},
	} {
		code, out := runCommand(t, append(strings.Fields(x.line), "--cluster", w.Nodes[0].Addr, "--key-file", key))
		if code != x.code || !strings.Contains(out, x.says) || x.says == "" && out != "" {
			t.Errorf("eggs %s: exit code %d, want %d; it said\n%s", x.line, code, x.code, out)
		}
	}
	if st, err := os.Stat("g"); err != nil || st.Mode() != 0o750|fs.ModeSetuid || st.Size() != 4 {
		t.Errorf("the file came back as %v, %v", st, err)
	}
}
