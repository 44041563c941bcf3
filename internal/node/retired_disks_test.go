package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestReplacedRetiredDisks: only a retired disk is replaced, and only by an empty directory that is certainly a disk.
func TestReplacedRetiredDisks(t *testing.T) {
	data := t.TempDir()
	n := &Node{cfg: Config{Data: data}, identity: &identity{}, events: newEvents(slog.New(slog.DiscardHandler))}
	facts := &wire.Facts{}
	add := func(path string, id uint64, retired bool, file string) {
		require.NoError(t, os.MkdirAll(path, 0o755))
		if file != "" {
			require.NoError(t, os.WriteFile(filepath.Join(path, file), nil, 0o644))
		}
		n.identity.Disks = append(n.identity.Disks, diskIdentity{Path: path, Class: 2, ID: eggs.DiskID(id).String()})
		facts.Disks = append(facts.Disks, &wire.DiskFact{Id: id, Retired: retired})
	}
	blocks := filepath.Join(data, "blocks")
	add(filepath.Join(blocks, "00"), 1, true, "")
	add(filepath.Join(blocks, "01"), 2, false, "")
	add(filepath.Join(blocks, "02"), 3, true, "identity")
	add(filepath.Join(blocks, "03"), 4, true, "lost+found")
	mount, err := os.MkdirTemp("/", "no-mount-") // on the system's own disk: perhaps a mount point without its disk
	if err != nil {
		t.Skip(err)
	}
	defer os.RemoveAll(mount)
	add(mount, 5, true, "")

	n.rememberRetired(facts)
	if b, err := os.ReadFile(identityPath(data)); err != nil || strings.Count(string(b), `"retired": true`) != 4 {
		t.Fatalf("%v\n%s", err, b)
	}
	n.replaceRetiredDisks()
	for i, free := range []bool{true, false, false, true, false} {
		d := n.identity.Disks[i]
		if (d.ID == "") != free || d.Class != 2 || free && d.Retired {
			t.Errorf("%s: %+v, want it free: %v", d.Path, d, free)
		}
	}
}
