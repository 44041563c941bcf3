package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

func asOldKernel(c *Config) { c.DirTimeout, c.test.oldKernel = -1, true }

// TestFailedLookupKeepsMountsOnLinks: only the last used name of a file kept its mounts.
func TestFailedLookupKeepsMountsOnLinks(t *testing.T) {
	r := newTestMount(t, asOldKernel)
	r.sh(`echo -n below > a; ln a b; ln a c`)
	r.finished()
	r.bind(r.localFile("inner"), r.path("a"))
	r.bind(r.localFile("inner"), r.path("b"))
	r.readsAt(r.path("c"), "below")
	r.hook.Fail("Lookup", "", eggs.Timeout)
	r.readsAt(r.path("a"), "inner")
	r.readsAt(r.path("b"), "inner")
	_, err := os.Stat(r.path("c"))
	r.errno("stat of the uncovered name", err, unix.ETIMEDOUT)
	r.hook.Set(nil)
	r.readsAt(r.path("a"), "inner")
	r.readsAt(r.path("c"), "below")
}

// newOldKernelMount is newTestMount with the workarounds for older kernels, on a cluster that can have an outage.
func newOldKernelMount(t *testing.T) *testMount {
	r := newInMemory(t, memcluster.Config{Nodes: 1, Disks: 1})
	r.mountBoth(asOldKernel)
	return r
}

// refuseQueries acts like a revoked key, until World.Calm.
func (r *testMount) refuseQueries() {
	r.world.Refuse(wire.MethodShardQuery, 1<<30, eggs.E("test", eggs.Permission, "the key is revoked"))
	r.world.Refuse(wire.MethodCdcQuery, 1<<30, eggs.E("test", eggs.Permission, "the key is revoked"))
}

// walkAs sends the lookups of a path, as the kernel does when its cache has expired. It returns the node, or 0.
func (m *Mounted) walkAs(uid uint32, path string) uint64 {
	in := gofuse.InHeader{NodeId: gofuse.FUSE_ROOT_ID}
	in.Uid, in.Gid = uid, uid
	for name := range strings.SplitSeq(path, "/") {
		var out gofuse.EntryOut
		if !m.fs.Lookup(nil, &in, name, &out).Ok() {
			return 0
		}
		in.NodeId = out.NodeId
	}
	return in.NodeId
}

// TestFailedLookupKeepsMountsInSnapshots: a revoked key detached the mounts in snapshots and past times.
func TestFailedLookupKeepsMountsInSnapshots(t *testing.T) {
	r := newOldKernelMount(t)
	r.sh(`echo -n below > covered; ln covered link`)
	r.finished()
	s := r.snapshot(".", "s")
	ofSnapshot, _ := r.mount(asOldKernel, func(c *Config) { c.Snapshot = &s })
	ofTime, _ := r.mount(asOldKernel, func(c *Config) { c.At = eggs.TimeOf(time.Now()) })
	for _, c := range []struct {
		m   *Mounted
		dir string
	}{{r.m, ".snapshot/s"}, {r.m, ".snapshot/" + timestamp()}, {ofSnapshot, ""}, {ofTime, ""}} {
		name := filepath.Join(c.dir, "covered")
		path := filepath.Join(c.m.path, name)
		r.sh("ls -l " + filepath.Dir(path))
		r.bind(r.localFile("inner"), path)
		r.hook.Fail("Lookup", "", eggs.Permission)
		r.refuseQueries()
		if got, err := os.ReadFile(path); string(got) != "inner" {
			r.errno("reading "+path, err, unix.EACCES)
		}
		node := c.m.walkAs(0, name)
		if node == 0 || c.m.fs.failedLookups.take(node, 0) != gofuse.EACCES {
			t.Errorf("the lookup of %s gave the node %d, and has deferred no error", path, node)
		}
		r.hook.Set(nil)
		r.world.Calm()
		r.readsAt(path, "inner")
		r.readsAt(filepath.Join(filepath.Dir(path), "link"), "below")
		c.m.fs.Forget(node, 1<<30)
		c.m.fs.answers.pastNames.mu.Lock()
		for at, a := range c.m.fs.answers.pastNames.byName {
			if a.node == node {
				t.Errorf("the name %s is left after FORGET", at.name)
			}
		}
		c.m.fs.answers.pastNames.mu.Unlock()
	}
}

// TestFailedLookupGrantsNothing: a user who may not reach a name of the past does not get its node.
func TestFailedLookupGrantsNothing(t *testing.T) {
	r := newOldKernelMount(t)
	r.sh(`mkdir -p p/d open; chown 1 p; chmod 700 p; chmod 700 open; echo > open/f`)
	r.finished()
	r.snapshot(".", "s")
	inSnapshot, atTime := "p/d/.snapshot/s", ".snapshot/"+timestamp()+"/open/f"
	r.sh("chmod 755 p; stat " + inSnapshot + " " + atTime + "; chmod 755 open")
	node := r.m.walkAs(1, inSnapshot)
	r.refuseQueries()
	if got := r.m.walkAs(1, inSnapshot); got != node || got == 0 {
		t.Errorf("the owner gets the node %d in an outage, want %d", got, node)
	}
	if r.m.walkAs(2, inSnapshot) != 0 {
		t.Error("another user gets the node in an outage")
	}
	r.world.Calm()
	r.eventually("a denial overrides the earlier answer", func() bool { return r.m.walkAs(2, atTime) == 0 })
}
