package main

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestUnfinishedVersions: a user whose program was killed finds what it had written among the versions of the file, and
// gets it back by the usual command, which says what it is. A name that has a file keeps that.
func TestUnfinishedVersions(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	clitest.Write(t, c, eggs.Root, "f", "whole")
	for _, name := range []string{"f", "new"} {
		half, err := c.Create(t.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o644})
		require.NoError(t, err)
		_, err = half.Write([]byte("half"))
		require.NoError(t, err)
		require.NoError(t, half.(client.FileWriter).Archive(t.Context()))
	}
	key := keyFile(t, w)
	const note = ": this version is unfinished, it was never published\n"
	for _, x := range []struct {
		line, want string // each word of want is printed, in this order; a line is meant as it is
		code       int
	}{
		{"snapshots /f", "unfinished 4 B current 5 B", cli.ExitOK},
		{"snapshots -o json /", `"state": "unfinished" "state": "unfinished"`, cli.ExitOK},
		{
			"undelete --unfinished /new",
			"eggs: /new: does not exist: no such file is kept; try without --unfinished\n", cli.ExitNotFound,
		},
		{"undelete /new", "/new\n/new" + note + "1 entry restored\n", cli.ExitOK},
		{"snapshots /new", "elsewhere current", cli.ExitOK},
		{
			"undelete /f",
			"/f" + note + "4 B (unfinished) eggs undelete --at --as /f\n" +
				"0 entries restored, 1 failed\neggs: /f: exists already: give --as NAME or --replace",
			cli.ExitFailure,
		},
		{"undelete -o json --as half /f", `"unfinished": true`, cli.ExitOK},
		{"cat /f /half /new", "wholehalfhalf", cli.ExitOK},
	} {
		args := append(strings.Fields(x.line), "--cluster", w.Nodes[0].Addr, "--key-file", key)
		code, out := runCommand(t, args)
		rest, found := out, true
		if strings.HasSuffix(x.want, "\n") {
			found = out == x.want
		} else {
			for word := range strings.FieldsSeq(x.want) {
				_, after, ok := strings.Cut(rest, word)
				rest, found = after, found && ok
			}
		}
		if code != x.code || !found {
			t.Errorf("eggs %s: exit code %d, want %d; it printed\n%s\nwant\n%s", x.line, code, x.code, out, x.want)
		}
	}
}
