package mirrors

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/display"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// drainWait is how long Follow waits for a write-behind client that has missed a recall. One that has lost its
	// connection needs up to 5 s to return.
	drainWait = 10 * time.Second
	// drainPoll is how often a shard is asked again meanwhile. Each time it recalls all its exclusive leases.
	drainPoll = 250 * time.Millisecond
	// maxUnflushedNames is how many clients a message names.
	maxUnflushedNames = 20
)

// Unflushed lists write-behind clients that have not answered a recall, and so may have pending changes.
type Unflushed []*wire.Process

// String says where they run. The texts come from the clients, so they are quoted.
func (u Unflushed) String() string {
	var names []string
	for _, p := range u[:min(len(u), maxUnflushedNames)] {
		if p.Pid == 0 {
			names = append(names, fmt.Sprintf("an unidentified client of version %q", p.Program))
			continue
		}
		what := display.Quote(cmp.Or(string(p.MountPoint), p.Program))
		names = append(names, fmt.Sprintf("%s on %s (pid %d)", what, display.Quote(p.Host), p.Pid))
	}
	if more := len(u) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

func (u Unflushed) asError() error {
	if len(u) == 0 {
		return nil
	}
	return &eggs.Error{Kind: eggs.Busy, Err: &UnflushedError{u}}
}

// UnflushedError is the cause, with Kind Busy, if a volume was not made read-only because that could lose changes.
type UnflushedError struct{ Clients Unflushed }

func (e *UnflushedError) Error() string {
	return "write-behind may have pending changes in the volume, and there is no response from " + e.Clients.String()
}

// drain ends write-behind in the volume, so that nothing is refused that has been acknowledged. It returns the clients
// that have not confirmed that within drainWait.
func (w *Writer) drain(ctx context.Context) (Unflushed, error) {
	if err := w.guard(ctx, wire.GuardVolume_CLOSING); err != nil {
		return nil, err
	}
	var byShard [eggs.Shards]Unflushed
	end := time.Now().Add(drainWait)
	err := inAllShards(ctx, func(ctx context.Context, shard eggs.ShardID) (err error) {
		for {
			byShard[shard], err = w.flush(ctx, shard)
			if err != nil || len(byShard[shard]) == 0 || !time.Now().Before(end) {
				return err
			}
			if !backoff.Sleep(ctx, drainPoll) {
				return rpc.TimeoutError(ctx, false, &UnflushedError{byShard[shard]})
			}
		}
	})
	all := slices.Concat(byShard[:]...)
	slices.SortFunc(all, func(a, b *wire.Process) int { return cmp.Compare(a.Id, b.Id) })
	return slices.CompactFunc(all, func(a, b *wire.Process) bool { return a.Id == b.Id }), err
}

// flush has a shard recall write-behind, and returns who has not answered.
func (w *Writer) flush(ctx context.Context, shard eggs.ShardID) (Unflushed, error) {
	ctx, cancel := progress.WithTimeout(ctx, w.c.Timeout())
	defer cancel()
	reply, err := w.c.Fenced().Do(ctx, &wire.ShardRequest{
		Shard: uint32(shard), Epoch: &wire.EpochStep{Kind: wire.EpochStep_FLUSH, Volume: w.record.Volume},
	})
	if err == nil && reply.Error != nil {
		err = reply.Error.AsError()
	}
	return reply.GetUnflushed(), err
}
