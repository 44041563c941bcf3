package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

const (
	// maxPause bounds the pause of transactions over two directories for one snapshot: it is a hundred times what one
	// takes, and too short for a user to notice.
	maxPause = time.Second
	// snapshotTries bounds the attempts at one snapshot. The wait between them grows by snapshotRetryPause each time.
	snapshotTries      = 20
	snapshotRetryPause = 100 * time.Millisecond
)

// Snapshot is the state of all groups at one moment at which no transaction over two directories was in progress. The
// cluster keeps running meanwhile. The nodes keep the state until Close.
type Snapshot struct {
	c     *Client
	unpin context.CancelFunc
	wg    sync.WaitGroup
	views [eggs.Groups]struct { // by group: the node that pins its state, and the id of the view
		node eggs.NodeID
		id   uint64
	}
}

// Cut is the old name of Snapshot.
//
// Deprecated: use Snapshot.
type Cut = Snapshot

// Cut takes a Snapshot.
//
// Deprecated: use Client.Snapshot.
func (c *Client) Cut(ctx context.Context) (*Cut, error) { return c.Snapshot(ctx) }

// Snapshot takes a consistent snapshot of all groups. The coordinator pauses new transactions for a moment, in which
// every leader pins a view of its groups. The number of the next transaction, read before and after, proves that none
// began in between. ctx is for this call only.
func (c *Client) Snapshot(ctx context.Context) (*Snapshot, error) {
	var why error
	c.flushOthers(ctx)
	for try := range snapshotTries {
		s, err := c.snapshot(ctx)
		if err == nil {
			return s, nil
		}
		if !rpc.Retryable(eggs.KindOf(err)) && eggs.KindOf(err) != eggs.Stale {
			return nil, fail("Snapshot", 0, "", err)
		}
		why = err
		select {
		case <-time.After(time.Duration(try+1) * snapshotRetryPause):
		case <-ctx.Done():
			return nil, fail("Snapshot", 0, "", rpc.TimeoutError(ctx, false, why))
		}
	}
	return nil, fail("Snapshot", 0, "", &eggs.Error{Kind: eggs.Timeout, Err: why})
}

func (c *Client) snapshot(ctx context.Context) (*Snapshot, error) {
	before, err := c.pauseTransactions(ctx, maxPause)
	defer func() { c.pauseTransactions(ctx, 0) }() // if this fails, the pause ends by itself after maxPause
	if err != nil {
		return nil, err
	}
	if before.Unfinished > 0 {
		return nil, eggs.E("", eggs.Busy, fmt.Sprintf("%d transactions do not end", before.Unfinished))
	}
	s := &Snapshot{c: c}
	if err := s.pinViews(ctx); err != nil {
		s.Close()
		return nil, err
	}
	after, err := c.pauseTransactions(ctx, maxPause)
	if err == nil && after.NextTransaction != before.NextTransaction {
		err = eggs.E("", eggs.Stale, "transactions began meanwhile")
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// flushOthers makes other clients commit their pending changes, so that few are left for the pause.
func (c *Client) flushOthers(ctx context.Context) {
	s := &Snapshot{c: c}
	defer s.Close()
	if err := s.pinViews(ctx); err != nil {
		c.log.Debug("a snapshot may take longer", "err", err) // the snapshot itself reports the error
	}
}

// pauseTransactions stops the coordinator from starting transactions for that long; 0 ends the pause. It returns when
// those in progress have ended, or are stuck.
func (c *Client) pauseTransactions(ctx context.Context, pause time.Duration) (*wire.Quieted, error) {
	msg, err := c.rpc.Query(ctx, eggs.CDCGroup, wire.MethodQuiet, &wire.Quiet{HoldNs: int64(pause)},
		func() wire.Message { return &wire.Quieted{} }, func(wire.Message) *wire.Error { return nil })
	if err != nil {
		return nil, err
	}
	return msg.(*wire.Quieted), nil
}

// pinViews makes every leader pin the current state of its groups until Close.
func (s *Snapshot) pinViews(ctx context.Context) error {
	pinned, unpin := context.WithCancel(s.c.ctx)
	s.unpin = unpin
	lead := map[eggs.NodeID][]uint32{}
	cluster := s.c.rpc.Map()
	for g := range eggs.GroupID(eggs.Groups) {
		node := s.c.rpc.Leader(cluster, g)
		if node == 0 {
			return eggs.E("", eggs.Unavailable, "group "+g.String()+" has no leader now")
		}
		lead[node] = append(lead[node], uint32(g))
	}
	answers := make(chan error, len(lead)) // one per node: nil if it has pinned all its groups
	for node, groups := range lead {
		s.wg.Go(func() {
			var once sync.Once
			answer := func(err error) { once.Do(func() { answers <- err }) }
			q := &wire.HoldViews{Groups: groups}
			err := s.c.rpc.Stream(pinned, node, wire.MethodHoldViews, q, decoding(func(held *wire.Held) error {
				if len(held.Groups) < len(groups) {
					return eggs.E("", eggs.Unavailable,
						fmt.Sprintf("%s leads %d of %d groups", node, len(held.Groups), len(groups)))
				}
				for _, g := range groups {
					s.views[g].node, s.views[g].id = node, held.Cut
				}
				answer(nil)
				return nil
			}))
			answer(err)
		})
	}
	for range lead {
		select {
		case err := <-answers:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return rpc.TimeoutError(ctx, false, nil)
		}
	}
	return nil
}

// Close releases the pinned state.
func (s *Snapshot) Close() {
	s.unpin()
	s.wg.Wait()
}

// Survey streams to f a group's references to other groups and to disks. It fills in q.Cut itself.
func (s *Snapshot) Survey(ctx context.Context, q *wire.SurveyGroup, f func(*wire.Survey) error) error {
	v := s.views[q.Group]
	return s.c.survey(ctx, v.node, &wire.SurveyGroup{Cut: v.id, Group: q.Group, Parts: q.Parts, Find: q.Find}, f)
}

// Copy streams a group's whole state to f.
func (s *Snapshot) Copy(ctx context.Context, g eggs.GroupID, f func(*wire.Pairs) error) error {
	v := s.views[g]
	err := s.c.rpc.Stream(ctx, v.node, wire.MethodCopyGroup, &wire.CopyGroup{Cut: v.id, Group: uint32(g)}, decoding(f))
	return fail("Copy", 0, "group "+g.String(), err)
}
