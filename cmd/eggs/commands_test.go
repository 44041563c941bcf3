package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/commands/monitorcmd"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestMain keeps a stall of the machine from failing a step of doctor, or adding a line to the output of a command.
func TestMain(m *testing.M) {
	cli.StepTimeout, cli.FirstAnswer, cli.ProgressEvery, monitorcmd.RecallWait = wait.Limit, wait.Limit, wait.Limit, wait.Limit
	cli.MountTable = os.DevNull // a probe would make the mounts of other tests busy when they are unmounted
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
		{"sync /proc", "eggs: /proc: not on a mount of EggsFS\n", cli.ExitFailure},
		{"warm /proc", "eggs: /proc: not on a mount of EggsFS\n", cli.ExitFailure},
		{"mkdir /d /d/e", "", cli.ExitOK},
		{"mkdir /d", "eggs: /d: exists already\n", cli.ExitFailure},
		{"mkdir /no/e", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"mkdir /", "eggs: /: this command needs a name below the root\nTry 'eggs help mkdir'.\n", cli.ExitUsage},
		{"mkdir d", "eggs: d: paths are absolute in the file system, as /data/x, or relative on a mount\nTry 'eggs help mkdir'.\n", cli.ExitUsage},
		{"put LOCAL /d", "", cli.ExitOK},
		{"put LOCAL /no/x", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"put LOCAL /new/", "eggs: /new/: not a directory\n", cli.ExitFailure},
		{"put --exclusive LOCAL /d/LOCAL", "eggs: /d/LOCAL: exists already\n", cli.ExitFailure},
		{"ln -s d/LOCAL /link", "", cli.ExitOK},
		{"cat /link /d/../link", "text\ntext\n", cli.ExitOK},
		{"put LOCAL /link", "", cli.ExitOK},
		{"ls -o json /link", `"kind": "file",`, cli.ExitOK}, // the symlink is replaced, not followed
		{"ls -o json /link", `"mode": "0600",`, cli.ExitOK},
		{"ln -s .. /d", "eggs: /d: invalid\n", cli.ExitFailure},
		{"ln -s loop /loop", "", cli.ExitOK},
		{"cat /loop", "eggs: /loop: too many symlinks\n", cli.ExitFailure},
		{"cat /d", "eggs: /d: is a directory\n", cli.ExitFailure},
		{"cat /link /no", "text\neggs: /no: does not exist\n", cli.ExitNotFound},
		{"get /link LOCAL", "", cli.ExitOK},
		{"mv /d /d/e", "eggs: /d: a directory can't go into itself\n", cli.ExitFailure},
		{"mv -n /link /d/LOCAL", "eggs: /d/LOCAL: exists already\n", cli.ExitFailure},
		{"mv /link /no/x", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"ln -s x /no/x", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"mv /link /d/LOCAL/x", "eggs: /d/LOCAL/x: not a directory\n", cli.ExitFailure},
		{"mv /link /d/e", "", cli.ExitOK},
		{"mv /link /x", "eggs: /link: does not exist\n", cli.ExitNotFound},
		{"ls /d /d/e", "/d:\nLOCAL\ne\n\n/d/e:\nlink\n", cli.ExitOK},
		{"ls -R /d", "/d:\nLOCAL\ne\n\n/d/e:\nlink\n", cli.ExitOK},
		{"ls -R /d/e/link", "/d/e/link\n", cli.ExitOK},
		{"ls -R -o json /d", `"name": "/d/e/link",`, cli.ExitOK},
		{"disk retire", "eggs: retire: accepts 1 arg(s), received 0\nTry 'eggs help disk retire'.\n", cli.ExitUsage},
		{"rm /d", "eggs: /d: is a directory: give -r to remove it\n", cli.ExitFailure},
		{"rm /d/LOCAL /no", "eggs: /no: does not exist\n", cli.ExitPartly},
		{"rm -f /no", "", cli.ExitOK},
		{"rm -r /", "eggs: /: this command needs a name below the root\nTry 'eggs help rm'.\n", cli.ExitUsage},
		{"rm -r /d/..", `eggs: /d/..: "." and ".." are neither removed nor moved: name the directory` + "\nTry 'eggs help rm'.\n", cli.ExitUsage},
		{"rm -r /d /loop", "", cli.ExitOK},
		{"ls", "", cli.ExitOK},
		{"chmod 600 /no", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"policy get /no", "eggs: /no: does not exist\n", cli.ExitNotFound},
		{"undelete --unfinished /no/x", "eggs: /no: does not exist\n", cli.ExitNotFound},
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
	out = clitest.CaptureOutput(t, func() { code = cli.Report(execute(t.Context(), args)) })
	return code, out
}

// keyFile writes the key of a cluster to a file, and returns its path.
func keyFile(t *testing.T, w *memcluster.World) string {
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, w.Key.Text(), 0o600))
	return path
}
