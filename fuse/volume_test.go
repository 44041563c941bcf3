package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// newVolumeMount starts a cluster with the volumes /ann and /bob, each with a file f. It mounts nothing.
func newVolumeMount(t *testing.T) (r *testMount, ann eggs.InodeID) {
	r = newFixture(t)
	r.world = memcluster.New(t, memcluster.Config{Nodes: 1, Disks: 1})
	r.api = r.world.Client()
	for _, name := range []string{"bob", "ann"} {
		ann = memcluster.MakeVolume(t, r.api, eggs.Root, name, nil)
		memcluster.Put(t, r.api, ann, "f", 3)
	}
	return r, ann
}

// TestVolumeIsClosed: a mount of the whole tree shows the root of a volume, but lets nothing enter it, also in a
// snapshot, and after a listing has told the kernel of it. A mount of the volume itself enters it.
func TestVolumeIsClosed(t *testing.T) {
	r, ann := newVolumeMount(t)
	r.m, r.dir = r.mount()
	r.sh("ls -l | grep -q '^d.* ann$'")
	for _, dir := range []string{"ann", "bob", ".snapshot/0s/ann"} {
		_, err := os.ReadDir(r.path(dir))
		r.errno("listing "+dir, err, syscall.EACCES)
		_, err = os.Stat(r.path(dir + "/f"))
		r.errno("stat in "+dir, err, syscall.EACCES)
	}
	r.errno("create", os.WriteFile(r.path("ann/new"), nil, 0o644), syscall.EACCES)
	_, err := os.Stat(r.path("ann/.snapshot"))
	r.errno("the volume's .snapshot", err, syscall.EACCES)
	if !strings.Contains(r.log.String(), "--cross-volumes") {
		t.Error("the log does not say how to enter a volume")
	}
	_, dir := r.mount(func(c *Config) { c.Root = ann })
	_, err = os.ReadFile(filepath.Join(dir, "f"))
	r.ok(err)
}

// TestCrossVolumes: renames and links between volumes fail with EXDEV, so that mv(1) copies. That includes a file that
// is not published yet, which stays usable under its name.
func TestCrossVolumes(t *testing.T) {
	r, _ := newVolumeMount(t)
	r.mountBoth(func(c *Config) { c.CrossVolumes = true })
	open := r.create("ann/open")
	for _, from := range []string{"ann/f", "ann/open"} {
		for _, to := range []string{"bob/new", "new"} {
			r.errno("rename", os.Rename(r.path(from), r.path(to)), syscall.EXDEV)
			r.errno("link", os.Link(r.path(from), r.path(to)), syscall.EXDEV)
		}
	}
	r.absent("ann/open")
	_, err := open.WriteString("text")
	r.ok(err)
	r.ok(open.Close())
	r.sh("mkdir ann/d; mv ann/open ann/d; mv ann/d bob; test ! -e ann/d")
	r.reads("bob/d/open", "text")
}

// TestConfinedMount: the mount of a confined key has its volume as the root, shows the volume's limit in statfs(2), and
// fails write(2) at it.
func TestConfinedMount(t *testing.T) {
	r, ann := newVolumeMount(t)
	const limit = 1 << 20
	r.ok(r.api.SetPolicy(t.Context(), ann, &wire.Policies{Stored: &wire.StoredPolicy{MaxBytes: limit}}, 0))
	r.volume, r.root = ann, 0
	r.m, r.dir = r.mount()
	if got := strings.Fields(r.sh("ls . .snapshot/0s")); strings.Join(got, " ") != ".: f .snapshot/0s: f" {
		t.Errorf("the root and its snapshot have %q", got)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(r.dir, &fs); err != nil || int64(fs.Blocks)*fs.Bsize != limit {
		t.Errorf("statfs shows %d blocks of %d bytes: %v", fs.Blocks, fs.Bsize, err)
	}
	f := r.create("large")
	defer f.Close()
	_, err := f.Write(make([]byte, 2*limit))
	r.errno("write", err, syscall.EDQUOT)
}
