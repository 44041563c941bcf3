package vfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestRenameNewOntoDirectory checks the errors when another mount has made a directory since the kernel's lookup. The
// loser of RENAME_NOREPLACE must get EEXIST, whatever has the name.
func TestRenameNewOntoDirectory(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("new", unix.O_WRONLY)
		defer h.Release()
		_, err := m.other.Mkdir(m.ctx, eggs.Root, "dir", client.CreateOptions{Mode: 0o755})
		m.ok(err)
		for flags, want := range map[uint32]error{0: eggs.IsDir, unix.RENAME_NOREPLACE: eggs.Exist} {
			if err := m.Rename(m.ctx, Caller{}, eggs.Root, "new", eggs.Root, "dir", flags); !errors.Is(err, want) {
				t.Errorf("rename with flags %d: %v, want %v", flags, err, want)
			}
		}
	})
}
