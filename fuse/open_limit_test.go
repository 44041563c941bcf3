package fuse

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestOpenFilesLimitIsExplained: at the limits of a shard, a program saw "File too large", and neither the log nor
// "eggs status" named the cause. Entries of an earlier version have lower limits, which are quicker to reach.
func TestOpenFilesLimitIsExplained(t *testing.T) {
	setUp := func(t *testing.T) (*testMount, eggs.InodeID) {
		r := newInMemory(t, memcluster.Config{Nodes: 1, Disks: 1, Protocol: wire.ManyRegistrationsVersion - 1})
		r.mountBoth()
		r.ok(r.api.SetPolicy(t.Context(), r.root, &wire.Policies{Shards: &wire.ShardsPolicy{PerSubdirectory: true}}, 0))
		return r, memcluster.Mkdir(t, r.api, r.root, "anna")
	}
	t.Run("directories", func(t *testing.T) {
		r, home := setUp(t)
		memcluster.Put(t, r.api, home, "old", 1)
		for i, locked := 0, 0; locked < wire.MaxRegistrations; i++ {
			if dir := memcluster.Mkdir(t, r.api, home, fmt.Sprint(i)); dir.Shard() == home.Shard() {
				_, err := r.clients[0].SetLocks(t.Context(), dir, "f", client.Flock, []client.LockRange{{End: 1<<64 - 1}})
				r.ok(err)
				locked++
			}
		}
		const cause = "1024 directories of this shard; the limit is 1024"
		_, err := os.OpenFile(r.path("anna/new"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		r.errno("create", err, syscall.EFBIG)
		r.explainsLimit("create", cause)
		old := r.open("anna/old", os.O_RDONLY)
		r.errno("flock", unix.Flock(int(old.Fd()), unix.LOCK_EX), syscall.ENOLCK)
		r.explainsLimit("lock", cause)
	})
	t.Run("new files", func(t *testing.T) {
		r, home := setUp(t)
		var err error
		for i := 0; err == nil; i++ {
			_, err = r.clients[0].Create(t.Context(), home, fmt.Sprint(i), client.CreateOptions{})
		}
		_, err = os.Create(r.path("anna/new"))
		r.errno("create", err, syscall.EFBIG)
		r.explainsLimit("create", "unused ids; the limit is 4096")
	})
}

// explainsLimit checks that the last refusal is of a call at the limit of open files, and that the log has its cause.
func (r *testMount) explainsLimit(call, cause string) {
	r.Helper()
	value := make([]byte, mountctl.MaxValue)
	n, err := unix.Getxattr(r.dir, mountctl.RefusedAttr, value)
	r.ok(err)
	var all []mountctl.Refusal
	r.ok(json.Unmarshal(value[:n], &all))
	if len(all) == 0 {
		r.Fatalf("the refusal of %s is not recorded", call)
	}
	if x := all[len(all)-1]; x.Call != call || x.Reason != mountctl.OpenFiles || !strings.Contains(x.Cause, cause) {
		r.Errorf("the refusal of %s is %+v", call, x)
	}
	if !strings.Contains(r.log.String(), cause) {
		r.Errorf("the log lacks %q: %s", cause, r.log)
	}
}
