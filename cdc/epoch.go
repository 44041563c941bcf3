package cdc

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// The numbers that stand for a transaction's in Config.Jitter: that of the snapshotter, and the first of those of the
// requests to each shard.
const (
	snapshotterTurn = math.MaxUint64 - 2*eggs.Shards
	epochTurns      = snapshotterTurn + 1
	unpinTurns      = epochTurns + eggs.Shards
)

// epochAttempt starts an epoch in all shards at one instant. See "Named snapshots" in doc.go.
type epochAttempt struct {
	*snapshotter
	epoch      uint64        // once it is open
	paused     time.Duration // for how long transactions have waited
	removed    []uint64      // the roots that their shards have removed
	committing bool          // the requests were proposed
}

// run commits an epoch with these requests, and returns their answers.
func (t *epochAttempt) run(requests []*wire.CdcRequest) (answers []applied, err error) {
	c := t.e.c
	if _, err := t.e.toShards(epochTurns, stepTimeout, &wire.EpochStep{Kind: wire.EpochStep_FLUSH}); err != nil {
		return nil, err
	}
	if err := c.pause.Enter(t.e.ctx); err != nil { // a backup is being pinned
		return nil, err
	}
	c.pause.Leave()
	began := time.Now()
	defer func() { t.paused = time.Since(began) }()
	c.epochPause.Close(2 * t.hold)
	defer c.epochPause.Open()
	c.epochPause.Drain(t.e.ctx)
	t.e.awaitTransactions(t.e.ctx, t.hold)
	if t.epoch, _, err = t.propose(&wire.CdcEntry{OpenEpoch: true}); err != nil {
		return nil, err
	}
	c.epochPause.Close(2 * t.hold)
	start := &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: t.epoch, HoldNs: int64(t.hold)}
	_, started := t.e.toShards(epochTurns, t.hold, start)
	// This also releases the other shards if one has not started.
	_, confirmed := t.e.toShards(epochTurns, 2*t.hold, &wire.EpochStep{Kind: wire.EpochStep_CONFIRM, Epoch: t.epoch})
	if err := cmp.Or(started, confirmed); err != nil {
		return nil, err
	}
	if c.machine.Facts().Protocol >= wire.ShardRmdirVersion {
		ctx, cancel := context.WithTimeout(t.e.ctx, t.hold)
		defer cancel()
		if t.removed, err = t.e.removedOf(ctx, c.dueRoots(requests)); err != nil {
			return nil, err
		}
	}
	t.committing = true
	_, answers, err = t.propose(&wire.CdcEntry{
		CommitEpoch: t.epoch, Begin: requests, SkipSchedules: c.paused(), RemovedRoots: t.removed,
	})
	return answers, err
}

// toShards sends a step to all shards at once, and waits for them. It reports whether one has more to prune.
func (e *engine) toShards(turns uint64, timeout time.Duration, step *wire.EpochStep) (more bool, err error) {
	ctx, cancel := context.WithTimeout(e.ctx, timeout)
	defer cancel()
	var replies [eggs.Shards]*wire.ShardReply
	var failures [eggs.Shards]error
	var all sync.WaitGroup
	for shard := range eggs.Shards {
		all.Go(func() { // a panic here is one in the client, which ends the process
			e.backoff(turns+uint64(shard), 0)
			reply, err := e.c.shards.Do(ctx, &wire.ShardRequest{Shard: uint32(shard), Epoch: step})
			if err == nil && reply.Error != nil {
				err = reply.Error.AsError()
			}
			replies[shard], failures[shard] = reply, err
		})
	}
	all.Wait()
	for shard, reply := range replies {
		if more = more || reply.GetMoreToPrune(); err == nil && failures[shard] != nil {
			err = fmt.Errorf("shard %d: %w", shard, failures[shard])
		}
	}
	return more, err
}

// unpinner has the shards release the epochs that no snapshot pins. Until then they only retain more than they must.
type unpinner struct {
	e    *engine
	wake chan struct{} // holds a token when the catalog may have changed
}

// run works until the leadership ends.
func (u *unpinner) run() {
	var done *wire.SnapshotCatalog // to which all shards conform
	pause := retryRest
	for {
		// Any state that this replica has applied is committed, and what it releases stays released.
		c := u.e.c.machine.Catalog()
		if c.Closed == 0 || done != nil && !mayRelease(done, c) {
			select {
			case <-u.wake:
				continue
			case <-u.e.ctx.Done():
				return
			}
		}
		more, err := u.e.toShards(unpinTurns, stepTimeout, &wire.EpochStep{
			Kind: wire.EpochStep_UNPIN, Epoch: c.Closed, Pinned: retention.Pinned(c.Snapshots), Removals: c.Removals,
		})
		switch {
		case err != nil:
			if !backoff.Sleep(u.e.ctx, pause) {
				return
			}
			pause = min(2*pause, longestRest)
		case !more:
			done, pause = c, retryRest
		}
	}
}

// mayRelease reports whether a catalog may leave an epoch unpinned that an earlier one has pinned, or has not closed.
func mayRelease(earlier, c *wire.SnapshotCatalog) bool {
	if c.Version == earlier.Version {
		return false
	}
	before := uint64(len(retention.Pinned(earlier.Snapshots)))
	return uint64(len(retention.Pinned(c.Snapshots))) != before+c.Closed-earlier.Closed
}
