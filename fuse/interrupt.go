package fuse

import (
	"context"
	"sync"
	"time"

	"eggsfs/internal/mount/procfs"
)

// interruptibles are the requests in progress that may be given up. A process that was killed waits in the kernel for
// the answer to its request. Only requests that change nothing are given up, and only for a process that is dying,
// since ordinary signals interrupt too, and few programs expect EINTR of stat(2). A process that waits in open(2) is
// also let go when it has a handler for Ctrl-C. Other requests go on without their process (requests.go).
type interruptibles struct {
	mu   sync.Mutex
	list map[*pendingRequest]struct{}
}

type pendingRequest struct {
	since  time.Time
	pid    uint32
	signal <-chan struct{}
	cancel context.CancelFunc
}

// reapEvery is how often waiting requests are looked at, and how old one must be. A killed process may wait that long.
const reapEvery = 200 * time.Millisecond

// interruptible returns a context for a request that changes nothing. done must be called.
func (f *fileSystem) interruptible(signal <-chan struct{}, pid uint32) (ctx context.Context, done func()) {
	ctx, cancel := context.WithCancel(f.vfs.Context())
	w := &pendingRequest{time.Now(), pid, signal, cancel}
	f.interruptibles.mu.Lock()
	if f.interruptibles.list == nil {
		f.interruptibles.list = map[*pendingRequest]struct{}{}
	}
	f.interruptibles.list[w] = struct{}{}
	f.interruptibles.mu.Unlock()
	return ctx, func() {
		f.interruptibles.mu.Lock()
		delete(f.interruptibles.list, w)
		f.interruptibles.mu.Unlock()
		cancel()
	}
}

// cancelDying gives up requests of dying processes, until the mount ends.
func (f *fileSystem) cancelDying() {
	tick := time.NewTicker(reapEvery)
	defer tick.Stop()
	for {
		select {
		case <-f.vfs.Context().Done():
			return
		case now := <-tick.C:
			for _, w := range f.signalled(now) {
				if procfs.Dying(w.pid) || procfs.InOpen(w.pid) && procfs.TerminationPending(w.pid) {
					w.cancel()
				}
			}
		}
	}
}

func (f *fileSystem) signalled(now time.Time) []*pendingRequest {
	f.interruptibles.mu.Lock()
	defer f.interruptibles.mu.Unlock()
	var list []*pendingRequest
	for w := range f.interruptibles.list {
		if now.Sub(w.since) < reapEvery {
			continue
		}
		select {
		case <-w.signal:
			list = append(list, w)
		default:
		}
	}
	return list
}
