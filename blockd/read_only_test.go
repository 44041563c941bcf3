package blockd

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestStartWithUnwritableDisk: a disk that can't be written is served for reading, whichever step of the start fails.
// It was reported as not served, or was not opened at all.
func TestStartWithUnwritableDisk(t *testing.T) {
	for name, fails := range map[string]func(op, name string) bool{
		"every change": func(op, _ string) bool {
			return slices.Contains([]string{"sync", "write", "truncate", "punch", "rename", "remove"}, op)
		},
		"removing temporary files": func(op, name string) bool { return op == "remove" && name == "tmp/7" },
		"syncing the blocks":       func(op, name string) bool { return op == "sync" && name == blocksName },
		"repeating an erase": func(op, name string) bool {
			return op == "remove" && strings.HasPrefix(name, blocksName)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1)
			p, d := r.dial(), r.disk(0).id
			sizes := map[eggs.BlockID]uint32{1: pageSize, 2: directBytes}
			for id, size := range sizes {
				require.NoError(t, p.put(d, id, pattern(id, int(size))))
			}
			require.NoError(t, p.erase(d, 3, 0))
			require.NoError(t, os.WriteFile(filepath.Join(r.config.Disks[0].Path, "tmp/7"), nil, 0o644))
			r.config.Disks[0].fault = func(op, name string) error {
				if fails(op, name) {
					return unix.EROFS
				}
				return nil
			}
			r.restart()
			if st := r.status(0); st.Error != "" || st.Writable || st.ReadOnly != "read-only file system" {
				t.Fatal(st)
			}
			p = r.dial()
			for id, size := range sizes {
				if got, _, err := p.get(d, id, size, 0, size); err != nil || !bytes.Equal(got, pattern(id, int(size))) {
					t.Errorf("block %s: %v", id, err)
				}
			}
			wantKind(t, p.put(d, 4, pattern(4, pageSize)), eggs.BadDisk)
			wantKind(t, p.erase(d, 1, 0), eggs.BadDisk)
		})
	}
}
