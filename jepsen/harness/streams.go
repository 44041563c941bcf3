package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/workload"
)

func (r *run) hasStreams() bool { return slices.Contains(r.o.Workloads, workload.Streams) }

// disksPerNode leaves most runs of streams or on emulated disks no spare disk, which would hide how a client treats a
// slow one. Every fourth seed has spare disks, on which a client could crowd the blocks of a span.
func (r *run) disksPerNode() int {
	if (r.hasStreams() || r.hasDrives()) && r.o.Seed%4 != 0 {
		return 2
	}
	return 4
}

// checkStreams refuses options under which the workload streams would fail for a good reason.
func (r *run) checkStreams() error {
	if !r.hasStreams() {
		return nil
	}
	if r.o.Mounts < 1 || r.o.Nodes < 3 {
		return errors.New("harness: the workload streams needs a mount, and three nodes or more")
	}
	for _, kind := range r.o.Nemeses {
		if !nemesis.Overloads(kind) {
			return fmt.Errorf("harness: the workload streams allows no failed call, so it can't run with %s", kind)
		}
	}
	return nil
}

// awaitProgress is nemesis.Target.AwaitProgress. The checker reports the streams for which it has waited in vain.
func (r *run) awaitProgress(ctx context.Context, since time.Time) {
	elapsed := time.Since(since)
	begin := r.rec.Now() - int64(elapsed)
	for ctx.Err() == nil && time.Since(since) < check.ProgressLimit {
		if len(check.Stalled(history.Of(r.rec.Events(), workload.Streams), begin, r.rec.Now())) == 0 {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// noCorrectedSpans finds the weak spans that the nodes were quicker to correct than the workload to inspect.
func (r *run) noCorrectedSpans() error {
	n, err := r.cluster.CorrectedSpans()
	if err == nil && n > 0 {
		return fmt.Errorf("the nodes have widened or spread %d spans", n)
	}
	return err
}
