package blockd

import (
	"context"
	"sync"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/internal/blockstore/diskqueue"
)

// Delays of an erase on a hard disk, where a sync of the journal takes about 20 ms.
const (
	// eraseGatherTime is how long the first erase of a group waits for those that were sent with it.
	eraseGatherTime = 10 * time.Millisecond
	// maxEraseWait limits a group's wait in the disk's queue. Its senders get no frame meanwhile, and give up after
	// 10 s. It also lets a disk free space during a rebuild.
	maxEraseWait = time.Second
	// waitPerErase limits the wait of a small group, such as the one block of a large file's span.
	waitPerErase = maxEraseWait / 16
	// eraseCommitDelay is how long the journal waits for the other records of an admitted group.
	eraseCommitDelay = 2 * time.Millisecond
)

// eraseGroups admits the erases of a hard disk in groups, so that they share a sync of the journal.
type eraseGroups struct {
	mu      sync.Mutex
	waiting int64         // erases; bounded by the number of connections
	admit   chan struct{} // closed when they may begin
}

// await returns when the caller's group may begin, or ctx ends. The first erase waits in the queue for all.
func (g *eraseGroups) await(ctx context.Context, queue *diskqueue.Queue) {
	admit, first := g.join()
	if !first {
		<-admit
		return
	}
	defer g.release()
	if !backoff.Sleep(ctx, eraseGatherTime) {
		return
	}
	erases := g.size()
	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(erases)*waitPerErase, maxEraseWait))
	defer cancel()
	_ = queue.Wait(ctx, diskqueue.Repair, diskqueue.CostOfErases(erases)) // the queue only delays erases
}

func (g *eraseGroups) join() (admit <-chan struct{}, first bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting == 0 {
		g.admit = make(chan struct{})
	}
	g.waiting++
	return g.admit, g.waiting == 1
}

func (g *eraseGroups) size() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting
}

func (g *eraseGroups) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = 0
	close(g.admit)
}
