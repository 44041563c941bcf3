package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// TestReservedName: commands created entries named .snapshot without a word, as when they imported a file server. They
// must refuse that, copy the rest of a tree, and still handle such an entry that exists.
func TestReservedName(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, key := w.Client(), keyFile(t, w)
	fsys := eggsfs.New(c)
	t.Chdir(t.TempDir())
	for _, err := range []error{
		os.MkdirAll("src/.snapshot/hourly", 0o755), os.Mkdir("src/sub", 0o755), os.WriteFile("src/f", nil, 0o644),
		os.WriteFile("src/sub/.snapshot", nil, 0o644), fsys.MkdirAll("s3/.snapshot", 0o755), fsys.Mkdir("s3/sub", 0o755),
		fsys.WriteFile("s3/f", nil, 0o644), fsys.Link("s3/f", "s3/sub/.snapshot"), fsys.Mkdir("d", 0o755),
		fsys.WriteFile("d/gone", nil, 0o644), fsys.Remove("d/gone"),
	} {
		require.NoError(t, err)
	}
	for _, x := range []struct {
		line    string
		code    int
		refused string
	}{
		{"mkdir /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"mkdir -p /d/.snapshot/x", cli.ExitFailure, "/d/.snapshot"},
		{"put src/f /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"put src/sub/.snapshot /d", cli.ExitFailure, "/d/.snapshot"},
		{"cp /s3/f /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"mv /s3/.snapshot /d", cli.ExitFailure, "/d/.snapshot"},
		{"ln /s3/f /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"ln -s f /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"volume make /d/.snapshot", cli.ExitFailure, "/d/.snapshot"},
		{"undelete --as .snapshot /d/gone", cli.ExitFailure, "/d/.snapshot"},
		{"snapshot make /s3 s", cli.ExitOK, ""},
		{"snapshot restore --to /d/.snapshot /s3 s", cli.ExitFailure, "/d/.snapshot"},
		{"put -r src /put", cli.ExitPartly, "/put/.snapshot /put/sub/.snapshot"},
		{"cp -r --preserve /s3 /cp", cli.ExitPartly, "/cp/.snapshot /cp/sub/.snapshot"},
		{"snapshot restore --to /restored /s3 s", cli.ExitOK, ""},
		{"mkdir -p /s3/.snapshot/x", cli.ExitOK, ""},
		{"put -r src/. /s3", cli.ExitOK, ""},
		{"mv /s3/.snapshot /s3/renamed", cli.ExitOK, ""},
		{"rm -r /s3", cli.ExitOK, ""},
	} {
		code, out := runCommand(t, append(strings.Fields(x.line), "--cluster", w.Nodes[0].Addr, "--key-file", key))
		if code != x.code {
			t.Errorf("eggs %s: exit code %d, want %d; it printed\n%s", x.line, code, x.code, out)
		}
		for p := range strings.FieldsSeq(x.refused) {
			if want := "eggs: " + p + ": invalid: mounts show a directory's snapshots"; !strings.Contains(out, want) {
				t.Errorf("eggs %s printed\n%s\nwant %s", x.line, out, want)
			}
		}
	}
	var paths []string
	for p := range testtree.List(t, c, eggs.Root) {
		paths = append(paths, p)
	}
	slices.Sort(paths)
	const want = " cp cp/f cp/sub d put put/f put/sub " +
		"restored restored/.snapshot restored/f restored/sub restored/sub/.snapshot"
	if got := strings.Join(paths, " "); got != want {
		t.Errorf("the cluster has %q, want %q", got, want)
	}
}
