package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestMain keeps a stall of the machine from failing a step of doctor, or adding a line to the output of a command.
func TestMain(m *testing.M) {
	stepTimeout, firstAnswer, progressEvery, recallWait = wait.Limit, wait.Limit, wait.Limit, wait.Limit
	mountTable = os.DevNull // a probe would make the mounts of other tests busy when they are unmounted
	m.Run()
}

// TestFileCommands: what a script sees of the commands for files, which are the output, the error and the exit code.
// LOCAL is a file of this machine.
func TestFileCommands(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	key, local := keyFile(t, w), filepath.Join(t.TempDir(), "LOCAL")
	require.NoError(t, os.WriteFile(local, []byte("text\n"), 0o600))
	for _, x := range []struct {
		line, want string
		code       int
	}{
		{"sync /proc", "eggs: /proc: not on a mount of EggsFS\n", exitFailure},
		{"warm /proc", "eggs: /proc: not on a mount of EggsFS\n", exitFailure},
		{"mkdir /d /d/e", "", exitOK},
		{"mkdir /d", "eggs: /d: exists already\n", exitFailure},
		{"mkdir /no/e", "eggs: /no: does not exist\n", exitNotFound},
		{"mkdir /", "eggs: /: this command needs a name below the root\nTry 'eggs help mkdir'.\n", exitUsage},
		{"mkdir d", "eggs: d: paths are absolute in the file system, as /data/x, or relative on a mount\nTry 'eggs help mkdir'.\n", exitUsage},
		{"put LOCAL /d", "", exitOK},
		{"put LOCAL /no/x", "eggs: /no: does not exist\n", exitNotFound},
		{"put LOCAL /new/", "eggs: /new/: not a directory\n", exitFailure},
		{"put --exclusive LOCAL /d/LOCAL", "eggs: /d/LOCAL: exists already\n", exitFailure},
		{"ln -s d/LOCAL /link", "", exitOK},
		{"cat /link /d/../link", "text\ntext\n", exitOK},
		{"put LOCAL /link", "", exitOK},
		{"ls -o json /link", `"kind": "file",`, exitOK}, // the symlink is replaced, not followed
		{"ls -o json /link", `"mode": "0600",`, exitOK},
		{"ln -s .. /d", "eggs: /d: invalid\n", exitFailure},
		{"ln -s loop /loop", "", exitOK},
		{"cat /loop", "eggs: /loop: too many symlinks\n", exitFailure},
		{"cat /d", "eggs: /d: is a directory\n", exitFailure},
		{"cat /link /no", "text\neggs: /no: does not exist\n", exitNotFound},
		{"get /link LOCAL", "", exitOK},
		{"mv /d /d/e", "eggs: /d: a directory can't go into itself\n", exitFailure},
		{"mv -n /link /d/LOCAL", "eggs: /d/LOCAL: exists already\n", exitFailure},
		{"mv /link /no/x", "eggs: /no: does not exist\n", exitNotFound},
		{"ln -s x /no/x", "eggs: /no: does not exist\n", exitNotFound},
		{"mv /link /d/LOCAL/x", "eggs: /d/LOCAL/x: not a directory\n", exitFailure},
		{"mv /link /d/e", "", exitOK},
		{"mv /link /x", "eggs: /link: does not exist\n", exitNotFound},
		{"ls /d /d/e", "/d:\nLOCAL\ne\n\n/d/e:\nlink\n", exitOK},
		{"ls -R /d", "/d:\nLOCAL\ne\n\n/d/e:\nlink\n", exitOK},
		{"ls -R /d/e/link", "/d/e/link\n", exitOK},
		{"ls -R -o json /d", `"name": "/d/e/link",`, exitOK},
		{"disk retire", "eggs: retire: accepts 1 arg(s), received 0\nTry 'eggs help disk retire'.\n", exitUsage},
		{"rm /d", "eggs: /d: is a directory: give -r to remove it\n", exitFailure},
		{"rm /d/LOCAL /no", "eggs: /no: does not exist\n", exitPartly},
		{"rm -f /no", "", exitOK},
		{"rm -r /d/..", "eggs: /d/..: this command needs a name below the root\nTry 'eggs help rm'.\n", exitUsage},
		{"rm -r /d /loop", "", exitOK},
		{"ls", "", exitOK},
		{"chmod 600 /no", "eggs: /no: does not exist\n", exitNotFound},
		{"policy get /no", "eggs: /no: does not exist\n", exitNotFound},
		{"undelete --unfinished /no/x", "eggs: /no: does not exist\n", exitNotFound},
	} {
		args := append(strings.Fields(x.line), "--cluster", w.Nodes[0].Addr, "--key-file", key)
		for i, a := range args {
			if a == "LOCAL" {
				args[i] = local
			}
		}
		code, out := runCommand(t, args)
		if code != x.code || out != x.want && !(strings.HasPrefix(x.want, `"`) && strings.Contains(out, x.want)) {
			t.Errorf("eggs %s: exit code %d, want %d; it printed\n%s\nwant\n%s", x.line, code, x.code, out, x.want)
		}
	}
}

// runCommand runs a command line, and returns its exit code and all that it printed.
func runCommand(t *testing.T, args []string) (code int, out string) {
	out = captureOutput(t, func() { code = report(execute(t.Context(), args)) })
	return code, out
}

// captureOutput returns what do writes to standard output and standard error, which are a file meanwhile.
func captureOutput(t *testing.T, do func()) string { return capture(t, do, &os.Stdout, &os.Stderr) }

// capture is captureOutput for the given streams.
func capture(t *testing.T, do func(), streams ...**os.File) string {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer f.Close()
	for _, s := range streams {
		defer func(was *os.File) { *s = was }(*s)
		*s = f
	}
	do()
	text, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	return string(text)
}

// keyFile writes the key of a cluster to a file, and returns its path.
func keyFile(t *testing.T, w *memcluster.World) string {
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, w.Key.Text(), 0o600))
	return path
}
