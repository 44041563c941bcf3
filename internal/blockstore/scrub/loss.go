package scrub

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

const (
	// parallelShards is how many shards are compared at a time after a loss. Each lost block takes a commit.
	parallelShards = 8
	// leaseTime is how long after it was written a leased block may still be added to a file, with a margin.
	leaseTime = 3 * time.Minute
	// stoppedKnown is how long a node that has just started needs to learn that a shard is stopped, with a margin.
	stoppedKnown = 8 * time.Second
	// certifyTime is how long an idle writer takes to certify a span that it has written, with a margin.
	certifyTime = 15 * time.Second
)

// NoteLoss tells the scrubber that Disk.Losses may have something to deal with. It does not wait.
func (s *Scrubber) NoteLoss() {
	select {
	case s.loss <- struct{}{}:
	default:
	}
}

// lossLoop finds the blocks that the disk has lost, whenever it knows of a loss, until ctx ends.
func (s *Scrubber) lossLoop(ctx context.Context) {
	var search *lossSearch // of the last loss
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-again:
			search.followUp(ctx)
		case <-s.loss:
			settle := s.cfg.Disk.Losses()
			if settle == nil {
				continue
			}
			search = s.newSearch(&s.searching)
			if !search.compareAll(ctx, allShards()) {
				return
			}
			settle()
		}
		if again = nil; len(search.watched) > 0 {
			again = time.After(retryPause)
		}
	}
}

// lossSearch finds the blocks of one loss.
type lossSearch struct {
	*Scrubber
	failure *failure
	paced   bool // no loss is known, so it takes one shard at a time, and watches only those that lack a block
	byCount bool // see comparison.run
	began   time.Time
	// watched has the shards that may yet link a file with a lost block, and an id above those of their lost blocks.
	watched map[eggs.ShardID]eggs.BlockID
}

func (s *Scrubber) newSearch(f *failure) *lossSearch {
	return &lossSearch{Scrubber: s, failure: f, began: time.Now(), watched: map[eggs.ShardID]eggs.BlockID{}}
}

// compareAll compares the disk in full with every shard. It returns false if ctx ends before all have succeeded.
//
// A block can be marked only once its span is certified. So the loss stays in the status until writers have done that.
func (l *lossSearch) compareAll(ctx context.Context, all []eggs.ShardID) bool {
	if uncertain := l.compareFully(ctx, all); len(uncertain) > 0 && backoff.Sleep(ctx, certifyTime) {
		l.compareFully(ctx, uncertain)
	}
	return ctx.Err() == nil
}

func allShards() (all []eggs.ShardID) {
	for i := range eggs.Shards {
		all = append(all, eggs.ShardID(i))
	}
	return all
}

// compareFully tries until each comparison has succeeded, or ctx ends. It returns the shards that have an uncertified
// block which the disk lacks.
func (l *lossSearch) compareFully(ctx context.Context, left []eggs.ShardID) (uncertain []eggs.ShardID) {
	for pause := comparePause; len(left) > 0; pause = min(2*pause, retryPause) {
		err := l.compareEach(ctx, slices.Clone(left), !l.byCount, func(c *comparison) {
			l.watched[c.shard] = cmp.Or(l.watched[c.shard], c.next)
			if c.absent != 0 {
				uncertain = append(uncertain, c.shard)
			} else if l.paced {
				delete(l.watched, c.shard)
			}
			left = slices.DeleteFunc(left, func(shard eggs.ShardID) bool { return shard == c.shard })
		})
		if l.paced {
			l.unchecked.Store(new(slices.Clone(left)))
		}
		if l.note(l.failure, err); err == nil {
			pause = comparePause // a status that has asked a shard before its marks must still see the loss
		}
		if !backoff.Sleep(ctx, pause) {
			break
		}
	}
	return uncertain
}

// followUp compares the watched shards again. Leased blocks, and those of slow uploads, may join a file later.
func (l *lossSearch) followUp(ctx context.Context) {
	leasesEnded := time.Since(l.began) >= leaseTime
	_ = l.compareEach(ctx, slices.Sorted(maps.Keys(l.watched)), false, func(c *comparison) { // failed ones stay
		if leasesEnded && (c.absent == 0 || c.absent >= l.watched[c.shard]) {
			delete(l.watched, c.shard)
		}
	})
}

// compareEach compares the disk with shards, and calls done, one call at a time, for each comparison that succeeds. It
// returns the first error.
func (l *lossSearch) compareEach(ctx context.Context, shards []eggs.ShardID, all bool, done func(*comparison)) error {
	var mu sync.Mutex
	var group errgroup.Group
	if group.SetLimit(parallelShards); l.paced {
		group.SetLimit(1)
	}
	for _, shard := range shards {
		group.Go(func() error {
			if l.cfg.Stopped(shard) {
				return nil
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer time.AfterFunc(stoppedKnown, func() {
				if l.cfg.Stopped(shard) {
					cancel()
				}
			}).Stop()
			c := l.newComparison(shard)
			c.all, c.paced = c.all || all, l.paced
			if err := c.run(ctx); err != nil {
				return fmt.Errorf("comparing with shard %d: %w", shard, err)
			}
			mu.Lock()
			defer mu.Unlock()
			done(c)
			return nil
		})
	}
	return group.Wait()
}
