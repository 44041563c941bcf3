package gc

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// parallelLinkShards is how many shards are told about ended links at a time.
const parallelLinkShards = 16

// endedLinks finishes all links that a shard lists as ended, given the first page of them.
func (s *sweep) endedLinks(ctx context.Context, shard eggs.ShardID, links []*wire.EndedLink) error {
	for len(links) > 0 {
		n := s.finishLinks(ctx, shard, links)
		s.tally.add(func(r *Report) { r.Links += n })
		if len(links) < page {
			break
		}
		next, err := s.g.listTransient(ctx, shard, links[len(links)-1].Stub)
		if err != nil {
			return err
		}
		links = next.GetEndedLinks()
	}
	return nil
}

// finishLinks subtracts links that have ended in a shard from their anchors' counts, and has the shard forget them. It
// returns how many are finished, and notes the failures of the others, which stay listed.
func (s *sweep) finishLinks(ctx context.Context, listed eggs.ShardID, links []*wire.EndedLink) int {
	byShard := map[eggs.ShardID][]*wire.EndedLink{}
	for _, l := range links {
		shard := eggs.InodeID(l.Stub).Shard()
		byShard[shard] = append(byShard[shard], l)
	}
	var finished atomic.Int64
	var group errgroup.Group
	group.SetLimit(parallelLinkShards)
	for shard, links := range byShard {
		group.Go(func() error {
			return bug.Contain(ctx, func() error {
				for part := range slices.Chunk(links, batch) {
					finished.Add(int64(s.finishBatch(ctx, listed, shard, part)))
				}
				return nil
			})
		})
	}
	s.tally.check(group.Wait())
	return int(finished.Load())
}

// finishBatch is finishLinks for one request to the shard of the stubs. After a refusal each link is sent alone.
func (s *sweep) finishBatch(ctx context.Context, listed, home eggs.ShardID, links []*wire.EndedLink) (finished int) {
	verbs := make([]*wire.Verb, len(links))
	for i, l := range links {
		verbs[i] = &wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: l.Stub, Anchor: l.Anchor}}}
	}
	reply, err := s.changeIfAvailable(ctx, home, verbs)
	if err == nil {
		verbs = make([]*wire.Verb, len(links)) // an in-process transport may still refer to the first request
		for i, l := range links {
			dropped := reply.Results[i].GetStub()
			forget := &wire.ForgetLink{Stub: l.Stub, Size: dropped.GetSize(), Outlived: dropped.GetOutlived()}
			verbs[i] = &wire.Verb{Verb: &wire.Verb_ForgetLink{ForgetLink: forget}}
		}
		_, err = s.changeIfAvailable(ctx, listed, verbs)
	}
	switch {
	case err == nil:
		return len(links)
	case len(links) > 1 && !unanswered(err):
		for i := range links {
			finished += s.finishBatch(ctx, listed, home, links[i:i+1])
		}
	case refused(err): // both verbs are idempotent, so no other collector is the cause
		s.tally.fail(err)
	default:
		s.tally.check(err)
	}
	return finished
}

// changeIfAvailable sends verbs to a shard, unless it has failed to answer before. So a sweep waits once for it,
// however many shards list its links.
func (s *sweep) changeIfAvailable(ctx context.Context, shard eggs.ShardID, verbs []*wire.Verb) (
	*wire.ShardReply, error,
) {
	s.mu.Lock()
	err := s.unavailable[shard]
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	reply, err := s.g.change(ctx, shard, verbs...)
	if unanswered(err) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unavailable[shard] = cmp.Or(s.unavailable[shard], err)
	}
	return reply, err
}

// unanswered reports whether an error is about a shard as a whole, and not about a verb.
func unanswered(err error) bool {
	switch eggs.KindOf(err) {
	case eggs.Unavailable, eggs.Timeout, eggs.Indeterminate, eggs.NotLeader, eggs.Canceled:
		return true
	}
	return false
}
