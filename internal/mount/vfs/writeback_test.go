package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// lateKernel sends a byte of writeback only when the mount waits for it.
type lateKernel struct {
	h            *Handle
	queued, held []int64 // offsets
}

func (k *lateKernel) AwaitHeldWriteback(eggs.InodeID) {
	k.queued, k.held = append(k.queued, k.held...), nil
}

func (k *lateKernel) AwaitWriteback([]eggs.InodeID) error {
	for ; len(k.queued) > 0; k.queued = k.queued[1:] {
		if err := k.h.Write(Caller{}, []byte("m"), k.queued[0], 0, true); err != nil {
			return err
		}
	}
	return nil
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
				m.SetLateWriter(k)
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
