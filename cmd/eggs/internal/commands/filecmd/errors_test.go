package filecmd

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestErrorMessages: an error is one sentence, with the path that was given, and without the steps that met it.
func TestErrorMessages(t *testing.T) {
	ctx, c, o := t.Context(), releases(t), &cli.Options{Quiet: true, Output: "json"}
	require.NoError(t, errors.Join(
		move(eggsfs.New(c), "/notes", "/old", false),
		remove(eggsfs.New(c), "/releases", true), makeDir(eggsfs.New(c), "/releases/5", true),
		makeDir(eggsfs.New(c), "/a/b", true), move(eggsfs.New(c), "/a/b", "/releases/b", false),
	))
	clitest.Write(t, c, memcluster.Mkdir(t, c, eggs.Root, "was"), "f", "")
	require.NoError(t, remove(eggsfs.New(c), "/was", true))
	clitest.Write(t, c, eggs.Root, "was", "a file")
	clitest.Write(t, c, eggs.Root, "f", "1")
	clitest.Write(t, c, eggs.Root, "f", "2")
	restore := func(p string, r undelete.Options) error {
		return undeletePaths(ctx, o, cli.ClusterTree(c), []string{p}, r, "")
	}
	_, never := versionsAt(ctx, c, "/never")
	down := cli.NoAnswer("node1:3447", &eggs.Error{
		Op: "client.Open", Err: &eggs.Error{Op: "wire.Dial", Kind: eggs.Unavailable, Err: syscall.ECONNREFUSED},
	})
	few := eggs.E("node.Choose", eggs.NoSpace, "too few disks")
	full := wire.ErrorOf(&eggs.Error{Kind: eggs.NoSpace, Err: few}).AsError()
	for _, x := range []struct {
		err  error
		want string
	}{
		{remove(eggsfs.New(c), "/releases", false), "/releases: is a directory: give -r to remove it"},
		{cli.ErrorAt("/no", remove(eggsfs.New(c), "/no", false)), "/no: does not exist"},
		{makeDir(eggsfs.New(c), "/a", false), "/a: exists already"},
		{makeDir(eggsfs.New(c), "/f/x", true), "/f: not a directory"},
		{move(eggsfs.New(c), "/a", "/a", false), "/a: a directory can't go into itself"},
		{move(eggsfs.New(c), "/no", "/a", false), "/no: does not exist"},
		{readTo(eggsfs.New(c), "/loop", &bytes.Buffer{}, nil), "/loop: too many symlinks"},
		{readTo(eggsfs.New(c), "/loop/x", &bytes.Buffer{}, nil), "/loop/x: too many symlinks"},
		{move(eggsfs.New(c), "/loop/x", "/y", false), "/loop: too many symlinks"},
		{cli.ErrorAt("/f", full), "/f: no space: too few disks"},
		{fmt.Errorf("put: %w", full), "put: no space: too few disks"},
		{never, "/never: does not exist: no version is kept"},
		{restore("/never", undelete.Options{}), "/never: does not exist: no version is kept"},
		{restore("/f", undelete.Options{}), "/f: exists already: give --as NAME or --replace"},
		{restore("/f", undelete.Options{As: "old"}), "/old: exists already: give another NAME to --as"},
		{restore("/was/f", undelete.Options{Replace: true}), "/was: exists already: --replace is for files; give --as NAME"},
		{restore("/a/b", undelete.Options{}), "/a/b: it is there under another name: /releases/b"},
		{
			cli.Partly(errors.Join(cli.ErrorAt("/x\n", eggs.NotExist), cli.ErrorAt("/y", eggs.IsDir))),
			"$'/x\\n': does not exist\n/y: is a directory",
		},
		{down, "no node answers at node1:3447 (connection refused): is it running there? --cluster names others"},
	} {
		if x.err == nil {
			t.Errorf("no error; want %s", x.want)
		} else if got := cli.UserMessage(x.err); got != x.want {
			t.Errorf("got  %s\nwant %s", got, x.want)
		}
	}
	if cli.ExitCode(down) != cli.ExitUnreachable || cli.ExitCode(cli.ErrorAt("/no", eggs.NotExist)) != cli.ExitNotFound {
		t.Error("an exit code got lost")
	}
}
