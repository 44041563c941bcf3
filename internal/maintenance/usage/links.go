package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// unreportedLinks is what the shards have listed of hard links in a round.
type unreportedLinks struct {
	listed    []*wire.Link
	unscanned []eggs.ShardID
}

// shardVerbs gathers verbs by their shards. It is safe for concurrent use.
type shardVerbs struct {
	mu  sync.Mutex
	all map[eggs.ShardID][]*wire.Verb
}

func (s *shardVerbs) add(shard eggs.ShardID, v *wire.Verb) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[eggs.ShardID][]*wire.Verb{}
	}
	s.all[shard] = append(s.all[shard], v)
}

// eachShard calls f with the items of each shard, also after an error.
func eachShard[T any](all map[eggs.ShardID][]T, f func(eggs.ShardID, []T) error) error {
	var group errgroup.Group
	group.SetLimit(parallelShards)
	for _, shard := range slices.Sorted(maps.Keys(all)) {
		group.Go(func() error { return f(shard, all[shard]) })
	}
	return group.Wait()
}

// send sends the verbs of a shard in batches, and returns their results.
func (u *Reporter) send(ctx context.Context, shard eggs.ShardID, verbs []*wire.Verb) (all []*wire.Result, _ error) {
	for part := range slices.Chunk(verbs, batch) {
		u.requests.Add(1)
		reply, err := u.c.Shard(ctx, shard, part...)
		if err != nil {
			return nil, err
		}
		all = append(all, reply.Results...)
	}
	return all, nil
}

// reportLinks tells the anchors where the listed links are, and has those counted with the sizes of their files. It
// returns how many links and scans were due.
func (u *Reporter) reportLinks(ctx context.Context, links unreportedLinks) (due int, _ error) {
	byAnchor := map[eggs.ShardID][]*wire.Link{}
	for _, l := range links.listed {
		shard := eggs.InodeID(l.Anchor).Shard()
		byAnchor[shard] = append(byAnchor[shard], l)
	}
	var counts shardVerbs
	err := eachShard(byAnchor, func(shard eggs.ShardID, all []*wire.Link) error {
		slices.SortFunc(all, func(a, b *wire.Link) int { // a simulation needs the same requests in every run
			return cmp.Or(cmp.Compare(a.Stub, b.Stub), cmp.Compare(a.Dir, b.Dir))
		})
		for some := range slices.Chunk(all, page) {
			sizes, err := u.place(ctx, shard, some)
			if err != nil {
				return err
			}
			for i, l := range some {
				if l.Announced && sizes[i] < l.Size { // the space stays reserved for the publish
					continue
				}
				count := &wire.CountLink{Link: &wire.Link{Stub: l.Stub, Dir: l.Dir, Stamp: l.Stamp, Size: sizes[i]}}
				counts.add(eggs.InodeID(l.Dir).Shard(), &wire.Verb{Verb: &wire.Verb_CountLink{CountLink: count}})
			}
		}
		return nil
	})
	for _, shard := range links.unscanned {
		counts.add(shard, &wire.Verb{Verb: &wire.Verb_ScanLinks{ScanLinks: &wire.ScanLinks{}}})
	}
	for _, verbs := range counts.all {
		due += len(verbs)
	}
	return due, cmp.Or(err, eachShard(counts.all, func(shard eggs.ShardID, verbs []*wire.Verb) error {
		slices.SortStableFunc(verbs, func(a, b *wire.Verb) int {
			return cmp.Compare(b.GetCountLink().GetLink().GetStub(), a.GetCountLink().GetLink().GetStub())
		})
		_, err := u.send(ctx, shard, verbs)
		return err
	}))
}

// place makes sure that the anchors of a shard know the places of links, and returns the sizes of their files. Usually
// a client has told them, and PlaceLink would recall leases in vain.
func (u *Reporter) place(ctx context.Context, shard eggs.ShardID, links []*wire.Link) ([]uint64, error) {
	stat := &wire.StatLinks{}
	for _, l := range links {
		stat.Stubs = append(stat.Stubs, l.Stub)
	}
	ans, err := u.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard), Query: &wire.ShardQuery_StatLinks{StatLinks: stat},
	})
	if err != nil {
		return nil, err
	}
	if len(ans.GetStatLinks().GetLinks()) != len(links) {
		return nil, eggs.E("usage.Round", eggs.Corrupt, "the answer about hard links has another length")
	}
	sizes := make([]uint64, len(links))
	var unknown []int
	var verbs []*wire.Verb
	for i, known := range ans.GetStatLinks().Links {
		l := links[i]
		sizes[i] = known.Size
		if known.Dir != l.Dir || known.Name != l.Name || known.Moves != l.Moves {
			unknown = append(unknown, i)
			verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_PlaceLink{PlaceLink: &wire.PlaceLink{Link: l}}})
		}
	}
	results, err := u.send(ctx, shard, verbs)
	for n, r := range results { // a change of size before this has not reached the new place
		sizes[unknown[n]] = r.GetStub().GetSize()
	}
	return sizes, err
}

// reportSizes has the links of anchors listed whose files have changed their size. The next round counts them.
func (u *Reporter) reportSizes(ctx context.Context, anchors []*wire.ChangedDir, now time.Time) error {
	byShard := map[eggs.ShardID][]*wire.ChangedDir{}
	for _, d := range anchors {
		shard := eggs.InodeID(d.Id).Shard()
		byShard[shard] = append(byShard[shard], d)
	}
	var mu sync.Mutex
	rechecks := map[eggs.ShardID][]*wire.Link{}
	failed := map[uint64]bool{} // anchors
	listErr := eachShard(byShard, func(_ eggs.ShardID, anchors []*wire.ChangedDir) (err error) {
		for _, d := range anchors {
			var links []*wire.Link
			if err == nil {
				links, err = u.linksOf(ctx, eggs.InodeID(d.Id))
			}
			mu.Lock()
			failed[d.Id] = err != nil
			for _, l := range links {
				shard := eggs.InodeID(l.Dir).Shard()
				l.Size = d.Usage.GetBytes()
				rechecks[shard] = append(rechecks[shard], l)
			}
			mu.Unlock()
		}
		return err
	})
	sendErr := eachShard(rechecks, func(shard eggs.ShardID, links []*wire.Link) error {
		slices.SortFunc(links, func(a, b *wire.Link) int { return cmp.Compare(a.Stub, b.Stub) })
		verbs := make([]*wire.Verb, len(links))
		for i, l := range links {
			verbs[i] = &wire.Verb{Verb: &wire.Verb_RecheckLink{RecheckLink: &wire.RecheckLink{Link: l}}}
		}
		_, err := u.send(ctx, shard, verbs)
		mu.Lock()
		defer mu.Unlock()
		for _, l := range links {
			failed[l.Anchor] = failed[l.Anchor] || err != nil
		}
		return err
	})
	var done []stamped
	for _, d := range anchors {
		if !failed[d.Id] {
			done = append(done, usageState(d))
		}
	}
	u.delivered(&shardBatch{reports: done}, now)
	return cmp.Or(listErr, sendErr)
}

// linksOf returns the places that an anchor knows.
func (u *Reporter) linksOf(ctx context.Context, anchor eggs.InodeID) ([]*wire.Link, error) {
	links, err := treewalk.Links(ctx, u.c, anchor)
	if eggs.KindOf(err) == eggs.NotExist {
		return nil, nil
	}
	return links.GetLinks(), err
}
