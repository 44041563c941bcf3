package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// The first lease of a session has minIDBatch file ids. The size doubles, up to maxIDBatch, while leases are used up
// within idBatchWindow.
const (
	minIDBatch    = 64
	maxIDBatch    = 256
	idBatchWindow = 10 * time.Second
)

// idPool holds the file ids that are leased in one session. They are void once the session is dead.
type idPool struct {
	mu      sync.Mutex
	ids     []eggs.InodeID // leased and unused
	batch   int            // size of the next lease
	leased  time.Time      // when the last lease arrived
	leasing chan struct{}  // closed when the current lease request ends
	err     error          // of the last lease request
}

func newIDPool() any { return &idPool{batch: minIDBatch} }

func poolOf(s *rpc.Session) *idPool { return s.State.(*idPool) }

// takeID returns an unused file id that s has leased. It requests the next batch in the background when half of one is
// used up.
func (c *Client) takeID(ctx context.Context, s *rpc.Session) (eggs.InodeID, error) {
	p := poolOf(s)
	for again := true; ; {
		p.mu.Lock()
		if s.Dead() {
			p.mu.Unlock()
			return 0, eggs.E("client.Lease", eggs.BadSession, "")
		}
		if p.leasing == nil && len(p.ids) <= p.batch/2 {
			p.leasing = make(chan struct{})
			if len(p.ids) > 0 && time.Since(p.leased) < idBatchWindow {
				p.batch = min(2*p.batch, maxIDBatch)
			}
			count := p.batch
			if !c.spawn(func() { c.leaseIDs(s, count) }) {
				close(p.leasing)
				p.leasing, p.err = nil, eggs.E("client.Lease", eggs.Canceled, "the client is closed")
				p.mu.Unlock()
				return 0, p.err
			}
		}
		if n := len(p.ids); n > 0 {
			id := p.ids[n-1]
			p.ids = p.ids[:n-1]
			p.mu.Unlock()
			return id, nil
		}
		wait := p.leasing
		p.mu.Unlock()
		select {
		case <-wait:
		case <-ctx.Done():
			return 0, rpc.TimeoutError(ctx, false, nil)
		}
		p.mu.Lock()
		err := p.err
		empty := len(p.ids) == 0 || s.Dead()
		p.mu.Unlock()
		if !empty || err == nil {
			continue
		}
		// The ids of files with a pending link count as unused until that is committed.
		waited := eggs.KindOf(err) == eggs.TooLarge && c.meta.awaitCommit(ctx, s.Group)
		if !waited && !(again && eggs.KindOf(err) == eggs.TooLarge) {
			return 0, err
		}
		again = waited // the last ones may have been committed since the shard refused
	}
}

// returnID returns an unused id to the pool. It is reused last, since the kernel may still know it.
func returnID(s *rpc.Session, id eggs.InodeID) {
	p := poolOf(s)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !s.Dead() && id != 0 {
		p.ids = slices.Insert(p.ids, 0, id)
	}
}

// leaseIDs leases ids and wakes the waiting callers.
func (c *Client) leaseIDs(s *rpc.Session, count int) {
	verb := &wire.Verb{Verb: &wire.Verb_LeaseIds{LeaseIds: &wire.LeaseIds{Count: uint32(count)}}}
	reply, err := c.commit(c.ctx, shardChange{shard: eggs.ShardID(s.Group), session: s}, verb)
	var ids []uint64
	if err == nil {
		var r *wire.IdsLeased
		if r, err = resultOf(reply, 0, (*wire.Result).GetIdsLeased); err == nil {
			ids = r.Ids
		}
	}
	if err == nil && len(ids) == 0 {
		err = eggs.E("client.Lease", eggs.Corrupt, "a lease without ids")
	}
	p := poolOf(s)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		p.ids = append(p.ids, eggs.InodeID(id))
	}
	p.leased = time.Now()
	p.err = err
	close(p.leasing)
	p.leasing = nil
}

// spendVerbs use up a leased id, or with 0 a new one, so that no file ever gets it.
func spendVerbs(id eggs.InodeID) []*wire.Verb {
	return []*wire.Verb{constructVerb(&wire.Construct{Id: uint64(id)}), scrapVerb(0, nil)}
}

// spendID uses up an id in the background, since a session may have only a limited number of unused ones.
func (c *Client) spendID(s *rpc.Session, id eggs.InodeID) {
	c.spawn(func() {
		if _, err := c.commit(c.ctx, shardChange{shard: id.Shard(), session: s}, spendVerbs(id)...); err != nil {
			c.log.Debug("an unused id is left to its session", "file", id, "err", err)
		}
	})
}

// Prepare prefetches what the first file in dir needs, so that creating it costs one request. It ignores errors, which
// Create encounters again.
func (c *Client) Prepare(dir eggs.InodeID) {
	if !dir.IsDir() {
		return
	}
	g := dir.Shard().Group()
	preparing := &c.preparing[g]
	if c.rpc.HasSession(g) || !preparing.CompareAndSwap(false, true) {
		return
	}
	if !c.spawn(func() {
		defer preparing.Store(false)
		ctx, cancel := c.limit(c.ctx)
		defer cancel()
		s, err := c.rpc.Session(ctx, g)
		var id eggs.InodeID
		if err == nil {
			id, err = c.takeID(ctx, s)
		}
		if err != nil {
			c.log.Debug("not prepared", "dir", dir, "err", err)
			return
		}
		returnID(s, id)
	}) {
		preparing.Store(false)
	}
}
