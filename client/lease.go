package client

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// takeID returns an unused file id that s has leased. It asks for the next batch in the background when half of one is
// used up.
func (c *Client) takeID(ctx context.Context, s *session) (eggs.InodeID, error) {
	for again := true; ; {
		s.mu.Lock()
		if s.dead {
			s.mu.Unlock()
			return 0, eggs.E("client.Lease", eggs.BadSession, "")
		}
		if s.leasing == nil && len(s.ids) <= s.batch/2 {
			s.leasing = make(chan struct{})
			if len(s.ids) > 0 && time.Since(s.leased) < leaseSoon {
				s.batch = min(2*s.batch, leaseMax)
			}
			count := s.batch
			if !c.spawn(func() { c.lease(s, count) }) {
				close(s.leasing)
				s.leasing, s.leaseEr = nil, eggs.E("client.Lease", eggs.Canceled, "the client is closed")
				s.mu.Unlock()
				return 0, s.leaseEr
			}
		}
		if n := len(s.ids); n > 0 {
			id := s.ids[n-1]
			s.ids = s.ids[:n-1]
			s.mu.Unlock()
			return id, nil
		}
		wait := s.leasing
		s.mu.Unlock()
		select {
		case <-wait:
		case <-ctx.Done():
			return 0, timeoutError(ctx, false, nil)
		}
		s.mu.Lock()
		err := s.leaseEr
		empty := len(s.ids) == 0
		s.mu.Unlock()
		if !empty || err == nil {
			continue
		}
		// Files that are behind have ids, which count as unused until they land.
		waited := eggs.KindOf(err) == eggs.TooLarge && c.behind != nil && c.behind.landing(ctx, s.group)
		if !waited && !(again && eggs.KindOf(err) == eggs.TooLarge) {
			return 0, err
		}
		again = waited // the last ones may have landed since the shard refused
	}
}

// returnID returns an id that was never used. It is the last to be taken again, since a kernel may know it for a
// moment.
func (s *session) returnID(id eggs.InodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.dead && id != 0 {
		s.ids = slices.Insert(s.ids, 0, id)
	}
}

// lease asks for ids and wakes those who wait for them.
func (c *Client) lease(s *session, count int) {
	verb := &wire.Verb{Verb: &wire.Verb_LeaseIds{LeaseIds: &wire.LeaseIds{Count: uint32(count)}}}
	reply, err := c.shardIn(c.ctx, eggs.ShardID(s.group), s, verb)
	var ids []uint64
	if err == nil {
		var r *wire.Result_IdsLeased
		if r, err = resultOf[*wire.Result_IdsLeased](reply, 0); err == nil {
			ids = r.IdsLeased.Ids
		}
	}
	if err == nil && len(ids) == 0 {
		err = eggs.E("client.Lease", eggs.Corrupt, "a lease without ids")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		s.ids = append(s.ids, eggs.InodeID(id))
	}
	s.leased = time.Now()
	s.leaseEr = err
	close(s.leasing)
	s.leasing = nil
}

// spendVerbs use up a leased id, or with 0 a new one, so that no file ever gets it.
func spendVerbs(id eggs.InodeID) []*wire.Verb {
	return []*wire.Verb{
		{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Id: uint64(id)}}},
		{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{}}},
	}
}

// spendID uses up an id in the background, since a session may have only so many unused ones.
func (c *Client) spendID(s *session, id eggs.InodeID) {
	c.spawn(func() {
		if _, err := c.shardIn(c.ctx, id.Shard(), s, spendVerbs(id)...); err != nil {
			c.log.Debug("an unused id is left to its session", "file", id, "err", err)
		}
	})
}
