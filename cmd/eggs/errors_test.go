package main

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"eggsfs"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestErrorMessages: an error is one sentence, with the path that was given, and without the steps that met it.
func TestErrorMessages(t *testing.T) {
	ctx, c, o := t.Context(), releases(t), &options{quiet: true, output: "json"}
	require.NoError(t, errors.Join(
		move(eggsfs.New(c), "/notes", "/old", false),
		remove(eggsfs.New(c), "/releases", true), makeDir(eggsfs.New(c), "/releases/5", true),
		makeDir(eggsfs.New(c), "/a/b", true), move(eggsfs.New(c), "/a/b", "/releases/b", false),
	))
	write(t, c, eggs.Root, "f", "1")
	write(t, c, eggs.Root, "f", "2")
	restore := func(p string, r undelete.Options) error { return o.undelete(ctx, clusterTree(c), []string{p}, r, "") }
	_, never := versionsAt(ctx, c, "/never")
	down := noAnswer("node1:3447", &eggs.Error{
		Op: "client.Open", Err: &eggs.Error{Op: "wire.Dial", Kind: eggs.Unavailable, Err: syscall.ECONNREFUSED},
	})
	few := eggs.E("node.Choose", eggs.NoSpace, "too few disks")
	full := wire.ErrorOf(&eggs.Error{Kind: eggs.NoSpace, Err: few}).AsError()
	for _, x := range []struct {
		err  error
		want string
	}{
		{remove(eggsfs.New(c), "/releases", false), "/releases: is a directory: give -r to remove it"},
		{errorAt("/no", remove(eggsfs.New(c), "/no", false)), "/no: does not exist"},
		{makeDir(eggsfs.New(c), "/a", false), "/a: exists already"},
		{makeDir(eggsfs.New(c), "/f/x", true), "/f: not a directory"},
		{move(eggsfs.New(c), "/a", "/a", false), "/a: a directory can't go into itself"},
		{move(eggsfs.New(c), "/no", "/a", false), "/no: does not exist"},
		{readTo(eggsfs.New(c), "/loop", &bytes.Buffer{}, nil), "/loop: too many symlinks"},
		{readTo(eggsfs.New(c), "/loop/x", &bytes.Buffer{}, nil), "/loop/x: too many symlinks"},
		{move(eggsfs.New(c), "/loop/x", "/y", false), "/loop: too many symlinks"},
		{errorAt("/f", full), "/f: no space: too few disks"},
		{fmt.Errorf("put: %w", full), "put: no space: too few disks"},
		{never, "/never: does not exist: no version is kept"},
		{restore("/never", undelete.Options{}), "/never: does not exist: no version is kept"},
		{restore("/f", undelete.Options{}), "/f: exists already: give --as NAME or --replace"},
		{restore("/f", undelete.Options{As: "old"}), "/old: exists already: give another NAME to --as"},
		{
			restore("/releases", undelete.Options{Replace: true}),
			"/releases: exists already: --replace is for files; give --as NAME",
		},
		{restore("/notes", undelete.Options{}), "/notes: it is there under another name: /old"},
		{restore("/a/b", undelete.Options{}), "/a/b: it is there under another name: /releases/b"},
		{
			partlyError{errors.Join(errorAt("/x\n", eggs.NotExist), errorAt("/y", eggs.IsDir))},
			"$'/x\\n': does not exist\n/y: is a directory",
		},
		{down, "no node answers at node1:3447 (connection refused): is it running there? --cluster names others"},
	} {
		if x.err == nil {
			t.Errorf("no error; want %s", x.want)
		} else if got := userMessage(x.err); got != x.want {
			t.Errorf("got  %s\nwant %s", got, x.want)
		}
	}
	if exitCode(down) != exitUnreachable || exitCode(errorAt("/no", eggs.NotExist)) != exitNotFound {
		t.Error("an exit code got lost")
	}
}

// TestLineForEachAddress: the error named all addresses, and the cause at one of them.
func TestLineForEachAddress(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	unused := func() string {
		addr, release, err := ports.Reserve()
		require.NoError(t, err)
		t.Cleanup(release)
		return addr
	}
	a, b := unused(), unused()
	s := commandScript{t, nil, []string{"--cluster", a + "," + b, "--key-file", keyFile(t, w)}}
	s.run(exitUnreachable, "ls / --timeout 100ms", "eggs: no node answers at any address: "+a+" ", " "+b+" ")
}
