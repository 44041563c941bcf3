package blockd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestAttach: a disk that is attached to a running server accepts blocks, until it is withdrawn.
func TestAttach(t *testing.T) {
	r := newRig(t, 1)
	id, err := r.server.Attach(DiskConfig{Path: filepath.Join(t.TempDir(), "new")})
	require.NoError(t, err)
	require.NoError(t, r.dial().put(id, 1, pattern(1, pageSize)))
	r.server.Withdraw(id, errors.New("a copy"))
	if err := r.dial().put(id, 2, pattern(2, pageSize)); !errors.Is(err, eggs.BadDisk) {
		t.Errorf("put to a withdrawn disk: %v", err)
	}
}

// TestKnownPathWinsOverCopy: a stale copy that is configured before its original must not be served in its place.
func TestKnownPathWinsOverCopy(t *testing.T) {
	r := newRig(t, 1)
	original := DiskConfig{Path: r.config.Disks[0].Path, Want: r.disk(0).id}
	r.stop()
	require.NoError(t, os.CopyFS(original.Path+".copy", os.DirFS(original.Path)))
	r.config.Disks = []DiskConfig{{Path: original.Path + ".copy"}, original}
	r.start()
	if copied, known := r.status(0), r.status(1); copied.Writable || copied.Id != 0 || !known.Writable {
		t.Fatal(copied, known)
	}
}

// TestNoInodes: a disk without inodes reported free space, so it was chosen for blocks that it could not store.
func TestNoInodes(t *testing.T) {
	dir := tmpfs(t, "10m,nr_inodes=10")
	r := newRig(t, 1, inFiles, func(c *Config) { c.Disks[0].Path = dir })
	var err error
	for block := eggs.BlockID(1); err == nil; block += eggs.Shards {
		err = r.dial().put(r.disk(0).id, block, pattern(1, pageSize))
	}
	if st := r.measured()[0]; !errors.Is(err, eggs.NoSpace) || st.Free != 0 || !st.NoInodes || st.Error != "" {
		t.Fatal(err, st)
	}
}
