package repair

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// Limits of a verification.
const (
	// ParallelListings is how many files' spans should be listed at a time. At a millisecond each, small files then
	// keep a thousand hard disks busy.
	ParallelListings = 32
	// checksPerDisk is how many checks are queued for the average disk, so that random placement leaves few idle.
	checksPerDisk = 64
	// maxChecks limits the queued checks of all disks, to about 20 MB.
	maxChecks = 1 << 16
)

// verification is one run of a Verifier. Each disk has a queue of checks, and one of them in flight.
type verification struct {
	*Verifier
	fail    context.CancelCauseFunc
	window  chan struct{} // has an element for each check that is queued or in flight
	workers sync.WaitGroup

	mu     sync.Mutex
	queues map[uint64][]blockCheck // has the disks that have a worker
}

// blockCheck is the check of one block. It does not refer to its span, which is far larger.
type blockCheck struct {
	cert         *wire.Certificate
	file         eggs.InodeID
	offset, size int64
	marked       bool          // as damaged, by its shard
	unfinished   *atomic.Int64 // checks of its file, and 1 during the listing
}

// run calls list, and waits for the checks that it has added.
func (v *Verifier) run(parent context.Context, list func(context.Context, *verification) error) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	window := min(checksPerDisk*max(len(v.c.Routes().GetDisks()), 1), maxChecks)
	r := &verification{
		Verifier: v, fail: cancel, window: make(chan struct{}, window), queues: map[uint64][]blockCheck{},
	}
	err := list(ctx, r)
	r.workers.Wait()
	if parent.Err() != nil {
		return &eggs.Error{Op: "repair.Scrub", Kind: eggs.Canceled, Err: parent.Err()}
	}
	return cmp.Or(context.Cause(ctx), err)
}

// addFile queues the checks of a file's spans, as the rate and the window allow.
func (r *verification) addFile(ctx context.Context, spans iter.Seq2[*client.BlockSpan, error]) error {
	unfinished := new(atomic.Int64)
	unfinished.Store(1)
	for s, err := range spans {
		if err != nil {
			return err
		}
		for _, b := range s.Blocks {
			if err := r.limit.wait(ctx, s.BlockSize()); err != nil {
				return err
			}
			select {
			case r.window <- struct{}{}:
			case <-ctx.Done():
				return canceled(ctx)
			}
			unfinished.Add(1)
			r.enqueue(ctx, blockCheck{
				cert: b, file: s.File, offset: s.Offset, size: s.BlockSize(),
				marked: slices.Contains(s.Damaged, b.Block), unfinished: unfinished,
			})
		}
	}
	r.finish(unfinished)
	return nil
}

// finish counts a file after its listing and all its checks.
func (r *verification) finish(unfinished *atomic.Int64) {
	if unfinished.Add(-1) == 0 {
		r.files.Add(1)
	}
}

func (r *verification) enqueue(ctx context.Context, b blockCheck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue, hasWorker := r.queues[b.cert.Disk]
	r.queues[b.cert.Disk] = append(queue, b)
	if !hasWorker {
		r.workers.Go(func() {
			if err := bug.Contain(ctx, func() error { r.work(ctx, b.cert.Disk); return nil }); err != nil {
				r.fail(err)
			}
		})
	}
}

// dequeue returns the next check of a disk. Without one, the disk's worker must end.
func (r *verification) dequeue(disk uint64) (_ blockCheck, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue := r.queues[disk]
	if len(queue) == 0 {
		delete(r.queues, disk)
		return blockCheck{}, false
	}
	r.queues[disk] = queue[1:]
	return queue[0], true
}

func (r *verification) work(ctx context.Context, disk uint64) {
	for b, ok := r.dequeue(disk); ok && ctx.Err() == nil; b, ok = r.dequeue(disk) {
		if err := r.check(ctx, b); err == nil {
			r.finish(b.unfinished)
		} else if !fileGone(err) {
			r.fail(err)
		}
		<-r.window
	}
}
