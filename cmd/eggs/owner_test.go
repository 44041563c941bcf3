package main

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// TestChangeBelow: chown -R succeeded and left symlinks to their old owner. It must change them and not their targets,
// and clear set-id bits as a mount does. chmod -R leaves symlinks alone.
func TestChangeBelow(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	fsys, key := eggsfs.New(w.Client()), keyFile(t, w)
	const setID = fs.ModeSetuid | fs.ModeSetgid
	require.NoError(t, errors.Join(fsys.Mkdir("d", 0o755), fsys.WriteFile("outside", nil, 0o644),
		fsys.Chown("outside", 1, 2), fsys.Symlink("../outside", "d/link"),
		fsys.WriteFile("d/program", nil, setID|0o755), fsys.WriteFile("d/data", nil, setID|0o644)))
	for _, line := range []string{"chown -R 5:6 /d", "chmod -R o-r /d"} {
		code, out := runCommand(t, append(strings.Fields(line), "--cluster", w.Nodes[0].Addr, "--key-file", key))
		if code != cli.ExitOK {
			t.Fatalf("eggs %s: exit code %d: %s", line, code, out)
		}
	}
	all := testtree.List(t, w.Client(), eggs.Root)
	for name, want := range map[string]string{
		"d": "751 5:6", "d/link": "777 5:6", "d/program": "751 5:6", "d/data": "2640 5:6", "outside": "644 1:2",
	} {
		if got := fmt.Sprintf("%o %d:%d", all[name].Mode, all[name].UID, all[name].GID); got != want {
			t.Errorf("%s has %s, want %s", name, got, want)
		}
	}
}
