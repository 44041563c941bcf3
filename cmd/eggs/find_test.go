package main

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestFind: command lines that people know from find(1) find the same here, with one dash or two.
func TestFind(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	fsys := eggsfs.New(c)
	for name, size := range map[string]int{
		"d/a.csv": 0, "d/B.CSV": 3 << 10, "d/e/[x]": 1, "d/e/new\nline": 513, "d/none/": 0, "d/-type": 1,
	} {
		require.NoError(t, fsys.MkdirAll(name[:strings.LastIndex(name, "/")], 0o755))
		if !strings.HasSuffix(name, "/") {
			require.NoError(t, fsys.WriteFile(name, make([]byte, size), 0o644))
		}
	}
	old := time.Now().Add(-50 * time.Hour)
	require.NoError(t, errors.Join(fsys.Symlink("e", "d/link"), fsys.Chtimes("d/a.csv", old, old)))
	key := keyFile(t, w)
	for _, x := range []struct {
		line, want string // want has the paths sorted
		code       int
	}{
		{"find /d/e /d/none", "/d/e /d/e/[x] /d/e/new\nline /d/none", cli.ExitOK},
		{"find -maxdepth 0", "/", cli.ExitOK},
		{"find /d/ -maxdepth 1 -type d", "/d /d/e /d/none", cli.ExitOK},
		{"find /d -type l,d --print", "/d /d/e /d/link /d/none", cli.ExitOK},
		{"find /d -name *.csv", "/d/a.csv", cli.ExitOK},
		{"find -iname *.csv /d", "/d/B.CSV /d/a.csv", cli.ExitOK},
		{"find /d --name=[!a]*.* -name -t*", "/d/-type /d/B.CSV", cli.ExitOK},
		{"find /d -name -type -q", "/d/-type", cli.ExitOK},
		{"find /d -name \\[x\\]", "/d/e/[x]", cli.ExitOK},
		{"find /d -type f -size +1k", "/d/B.CSV", cli.ExitOK},
		{"find /d -type f -size 2", "/d/e/new\nline", cli.ExitOK},
		{"find /d -type f -size -1M", "/d/a.csv", cli.ExitOK},
		{"find /d -size 1c", "/d/-type /d/e/[x] /d/link", cli.ExitOK},
		{"find /d -empty", "/d/a.csv /d/none", cli.ExitOK},
		{"find /d -type f -size +1 -size -3", "/d/e/new\nline", cli.ExitOK},
		{"find /d -mtime +1 -mtime -9", "/d/a.csv", cli.ExitOK},
		{"find /d -mtime -2 -mtime +0", "", cli.ExitOK},
		{"find /d -mtime +1", "/d/a.csv", cli.ExitOK},
		{"find /d -mtime 2", "/d/a.csv", cli.ExitOK},
		{"find /d -mtime +2", "", cli.ExitOK},
		{"find /d/e -mtime -1 -type d", "/d/e", cli.ExitOK},
		{"find /d -mmin +2999", "/d/a.csv", cli.ExitOK},
		{"find /d/none -mmin -5", "/d/none", cli.ExitOK},
		{"find /d -name *.csv -newer /d/a.csv", "", cli.ExitOK},
		{"find /d -iname *.csv -newer /d/a.csv", "/d/B.CSV", cli.ExitOK},
		{"find /d/link", "/d/link", cli.ExitOK},
		{"find /no", "eggs: /no: does not exist", cli.ExitNotFound},
		{"find /d/none /no", "/d/none eggs: /no: does not exist", cli.ExitPartly},
		{"find /d -newer /no", "eggs: /no: does not exist", cli.ExitNotFound},
		{"find d", "Try 'eggs help find'. eggs: d: paths are absolute in the file system, as /data/x, or relative on a mount", cli.ExitUsage},
		{"find /d ! -name x", `Try 'eggs help find'. eggs: find: there is no "!" here: what is printed meets all conditions`, cli.ExitUsage},
		{"find /d d -name x", "Try 'eggs help find'. eggs: d: paths are absolute in the file system, as /data/x, or relative on a mount", cli.ExitUsage},
		{"find / -size 1X", `Try 'eggs help find'. eggs: find: invalid argument "1X" for "--size" flag: must be a whole number, ` +
			"with or without one of the units c, k, M, G and T, such as +100M", cli.ExitUsage},
		{"find / -prune", "Try 'eggs help find'. eggs: find: unknown flag: --prune", cli.ExitUsage},
		{"find / -type x", `Try 'eggs help find'. eggs: find: invalid argument "x" for "--type" flag: "x": must be f, d or l`, cli.ExitUsage},
		{"find / -name a -o -name b", `Try 'eggs help find'. eggs: find: -o is the form of the output here, not "or"; ` +
			`of several -name one has to match`, cli.ExitUsage},
	} {
		args := append([]string{"--cluster", w.Nodes[0].Addr, "--key-file", key}, strings.Fields(x.line)...)
		code, out := runCommand(t, append(args, "-print0"))
		if strings.Contains(out, "eggs: ") || strings.HasSuffix(x.line, "-q") {
			out = strings.ReplaceAll(out, "\n", "\x00")
		}
		got := strings.Split(strings.TrimSuffix(out, "\x00"), "\x00")
		slices.Sort(got)
		if code != x.code || strings.Join(got, " ") != x.want {
			t.Errorf("eggs %s: exit code %d, want %d; it printed\n%q\nwant\n%q", x.line, code, x.code, got, x.want)
		}
	}
	_, out := runCommand(t, []string{"find", "/d/e", "--cluster", w.Nodes[0].Addr, "--key-file", key, "-o", "json"})
	var items []cli.PathField
	if err := json.Unmarshal([]byte(out), &items); err != nil || len(items) != 3 || items[0].Path != "/d/e" {
		t.Errorf("find -o json: %v, %v in\n%s", err, items, out)
	}
	if code, out := runCommand(t, []string{"find", "-help"}); code != cli.ExitOK || !strings.Contains(out, "--mtime") {
		t.Errorf("find -help: exit code %d\n%s", code, out)
	}
}
