package vfs

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// countedClient counts the reads of directories.
type countedClient struct {
	*client.Client
	calls *atomic.Int64
}

func (c countedClient) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	c.calls.Add(1)
	return c.Client.Lookup(ctx, dir, name)
}

func (c countedClient) ReadDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	[]client.Entry, eggs.InodeID, bool, error,
) {
	c.calls.Add(1)
	return c.Client.ReadDir(ctx, dir, after, limit, attrs)
}

// countedProcesses counts the reads of /proc.
type countedProcesses struct {
	*lockProcesses
	calls *atomic.Int64
}

func (p countedProcesses) Mapped(pids []uint32, ino uint64) bool {
	p.calls.Add(1)
	return p.lockProcesses.Mapped(pids, ino)
}

func (p countedProcesses) MappedInodes(pid uint32) (map[uint64]bool, bool) {
	p.calls.Add(1)
	return p.lockProcesses.MappedInodes(pid)
}

func (p countedProcesses) Related(pid uint32, to []uint32) bool {
	p.calls.Add(1)
	return p.lockProcesses.Related(pid, to)
}

// TestLockCostIsIndependentOfOtherLocks: each lock looked up every other open file of its directory, and each lock and
// unlock read /proc for every one. So a program needed minutes to lock some hundred files.
func TestLockCostIsIndependentOfOtherLocks(t *testing.T) {
	const files = 2 * maxLookups
	for name, c := range map[string]struct {
		content   string
		processes uint32
		contended bool // another mount changes the directory before each lock
	}{
		"one process":             {content: "old", processes: 1},
		"a process for each lock": {processes: files},
		"a contended directory":   {content: "old", processes: 1, contended: true},
	} {
		t.Run(name, func(t *testing.T) {
			runMounts(t, true, func(a, b *lockMount) {
				var calls atomic.Int64
				b.setBackend(countedClient{b.api, &calls})
				b.procs = countedProcesses{b.processes, &calls}
				var costs [files]int64
				var held []*Handle
				for i := range uint32(files) {
					b.put(fmt.Sprint(i), c.content)
					held = append(held, b.openBy(1+i%c.processes, fmt.Sprint(i), unix.O_RDWR))
					if c.contended {
						a.put(fmt.Sprint("other", i), "")
					}
					calls.Store(0)
					b.tryLock(held[i], flock(1, true), nil)
					b.ok(held[i].Unlock(flock(1, true)))
					b.tryLock(held[i], flock(1, true), nil)
					costs[i] = calls.Load()
				}
				if costs[files-1] > costs[maxLookups/2] {
					t.Errorf("lookups and reads of /proc, by the number of other locks: %v", costs)
				}

				// The lock still protects the other files.
				a.put("0", "new")
				last := held[files-1]
				b.ok(last.Unlock(flock(1, true)))
				b.tryLock(last, flock(1, true), nil)
				b.reads(held[0], "new")
				var writtenBack atomic.Bool
				b.processes.mapped, b.Pages().Kernel = held[0].node, hookedKernel{invalidating: func() { writtenBack.Store(true) }}
				if b.ok(last.Unlock(flock(1, true))); !writtenBack.Load() {
					t.Error("the unlock has not written a mapped file back")
				}
			})
		})
	}
}
