package vfs

import (
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
)

// lateKernel sends a byte of writeback only when the mount waits for it.
type lateKernel struct {
	h            *Handle
	queued, held []int64 // offsets
	truncating   atomic.Bool
	err          error // why it cannot wait
}

func (k *lateKernel) AwaitHeldWriteback(eggs.InodeID) bool {
	if k.truncating.Load() {
		return false
	}
	k.queued, k.held = append(k.queued, k.held...), nil
	return true
}

func (k *lateKernel) AwaitWriteback([]eggs.InodeID) error {
	for ; len(k.queued) > 0; k.queued = k.queued[1:] {
		if err := k.h.Write(Caller{}, []byte("m"), k.queued[0], 0, true); err != nil {
			return err
		}
	}
	return k.err
}

// TestLateWriteback: what publishes a file includes the writes of a mapping that has ended, which it has overtaken.
func TestLateWriteback(t *testing.T) {
	whole := Lock{End: 1<<63 - 1, Write: true, Flock: true, Owner: 1}
	for name, publish := range map[string]func(*testFS, *Handle){
		"unlock": func(m *testFS, h *Handle) { m.ok(h.Unlock(whole)) },
		"link":   func(m *testFS, h *Handle) { m.ok(h.file.publishForLink()) },
		"recall": func(m *testFS, _ *Handle) { m.second().put("f", unix.O_WRONLY, 2, "m") },
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				k := &lateKernel{}
				m.Pages().LateWriter = k
				m.appendLine("f", "....")
				k.h = m.open("f", unix.O_RDWR)
				if name == "unlock" {
					m.tryLock(k.h, whole, nil)
				}
				m.reads(k.h, "....")
				k.queued, k.held = []int64{1}, []int64{2}
				publish(m, k.h)
				m.published("f", ".mm.")
			})
		})
	}
}

// lockOnLateKernel opens and locks the file f, whose content is "....".
func lockOnLateKernel(m *testFS) *lateKernel {
	k := &lateKernel{}
	m.Pages().LateWriter = k
	m.appendLine("f", "....")
	k.h = m.open("f", unix.O_RDWR)
	m.tryLock(k.h, flock(1, true), nil)
	return k
}

// TestUnlockOutlastsTruncation: the kernel holds writeback back during another thread's truncation. The unlock waited
// for only a second.
func TestUnlockOutlastsTruncation(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		k := lockOnLateKernel(m)
		k.held = []int64{1}
		k.truncating.Store(true)
		end := k.h.file.pages.Truncating()
		time.AfterFunc(3*time.Second, func() { k.truncating.Store(false); end() })
		m.ok(k.h.Unlock(flock(1, true)))
		m.published("f", ".m..")
	})
}

// TestOvertakenWritebackIsReported: without fusectl, an unlock that had overtaken all writes of a mapping succeeded,
// and so did they.
func TestOvertakenWritebackIsReported(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		k := lockOnLateKernel(m)
		k.err = eggs.Unsupported
		m.ok(k.h.Unlock(flock(1, true)))
		m.fails("the late write", k.h.Write(Caller{}, []byte("m"), 1, 0, true), eggs.Unsupported)
		m.closeFile(k.h)
		m.published("f", ".m..")
	})
}

// TestRenameFollowsWriteback: after close(2), munmap(2) and rename(2), other mounts read the new name without the
// writes of the mapping.
func TestRenameFollowsWriteback(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		k := &lateKernel{}
		m.Pages().LateWriter = k
		m.appendLine("f", "....")
		k.h = m.open("f", unix.O_RDWR)
		m.ok(k.h.Flush(Caller{}, 0))
		k.queued = []int64{1}
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
		m.published("g", ".m..")
	})
}

// TestRenameReportsLostMapping: on full disks, such a rename replaced a complete file by one without those writes.
func TestRenameReportsLostMapping(t *testing.T) {
	for _, released := range []bool{false, true} {
		runChangeable(t, func(m *testFS) {
			m.appendLine("g", "good")
			m.appendLine("f", "....")
			h := m.open("f", unix.O_RDWR)
			m.ok(h.Flush(Caller{}, 0))
			m.ok(h.Write(Caller{}, []byte("m"), 1, 0, true))
			m.setBackend(failingCreates{m.backend})
			if released {
				h.Release()
			}
			m.fails("rename", m.Rename(m.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0), eggs.Timeout)
			m.published("g", "good")
		})
	}
}

// mappedAtClose are programs that close a file before they unmap it, as Python does.
type mappedAtClose struct{ blind }

func (mappedAtClose) Inspect(procfs.Close) procfs.CloseInfo {
	return procfs.CloseInfo{By: procfs.ByWriter, Held: procfs.Another, OnlyMapped: true}
}

// The next command finds the file although the RELEASE is still on its way. It does not wait for an unknown mapping.
func TestLookupAwaitsUnmappedFile(t *testing.T) {
	for delay, size := range map[time.Duration]int64{releaseTime / 2: 5, time.Minute: 3} {
		runInCluster(t, client.Options{}, filesTag(false), func(m *testFS) {
			m.config.Processes = mappedAtClose{}
			m = m.second()
			m.putElsewhere("f", "old")
			h := m.open("f", unix.O_RDWR|unix.O_TRUNC)
			m.ok(h.Write(Caller{}, []byte("newer"), 0, 0, true))
			m.ok(h.Flush(Caller{}, 0))
			defer time.AfterFunc(delay, h.Release).Stop()
			if got := m.lookupInRoot(Caller{}, "f").Size; got != size {
				m.t.Errorf("RELEASE after %v: the lookup finds %d bytes, want %d", delay, got, size)
			}
		})
	}
}
