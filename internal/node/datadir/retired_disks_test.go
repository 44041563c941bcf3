package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestReplacedRetiredDisks: only a retired disk is replaced, and only by an empty directory that is certainly a disk.
func TestReplacedRetiredDisks(t *testing.T) {
	needs.Root(t)
	data := t.TempDir()
	node := &Identity{Data: data}
	facts := &wire.Facts{}
	add := func(path string, id uint64, retired bool, file string) {
		require.NoError(t, os.MkdirAll(path, 0o755))
		if file != "" {
			require.NoError(t, os.WriteFile(filepath.Join(path, file), nil, 0o644))
		}
		node.Disks = append(node.Disks, Disk{Path: path, Class: 2, ID: eggs.DiskID(id).String()})
		facts.Disks = append(facts.Disks, &wire.DiskFact{Id: id, Retired: retired})
	}
	blocks := filepath.Join(data, "blocks")
	add(filepath.Join(blocks, "00"), 1, true, "")
	add(filepath.Join(blocks, "01"), 2, false, "")
	add(filepath.Join(blocks, "02"), 3, true, "identity")
	add(filepath.Join(blocks, "03"), 4, true, "lost+found")
	mount, err := os.MkdirTemp("/", "no-mount-") // on the system's own disk: perhaps a mount point without its disk
	require.NoError(t, err)
	defer os.RemoveAll(mount)
	add(mount, 5, true, "")

	if !node.MarkRetired(facts) || node.MarkRetired(facts) {
		t.Error("only the first call changes the identity")
	}
	require.NoError(t, node.Save(data))
	if b, err := os.ReadFile(identityPath(data)); err != nil || strings.Count(string(b), `"retired": true`) != 4 {
		t.Fatalf("%v\n%s", err, b)
	}
	node.ReplaceRetiredDisks(ignoreEvent)
	for i, free := range []bool{true, false, false, true, false} {
		d := node.Disks[i]
		if (d.ID == "") != free || d.Class != 2 || free && d.Retired {
			t.Errorf("%s: %+v, want it free: %v", d.Path, d, free)
		}
	}
}
