package raftshard

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// versionAttr returns the attributes of the version that an anchor's file had at a time, or nil. 0 is now.
func versionAttr(r statestore.Reader, anchor eggs.InodeID, at int64) *wire.Attr {
	var version uint64
	if at == 0 {
		e, _ := load[EdgeRecord](r, nameKey(tableEdge, anchor, eggs.NameHash(eggs.AnchorName), eggs.AnchorName))
		version = e.GetTarget()
	} else if e, ok := edgeAt(r, anchor, eggs.AnchorName, at); ok {
		version = e.Target
	}
	if version == 0 {
		return nil
	}
	attr := attrOf(r, eggs.InodeID(version))
	if attr != nil && attr.Anchor == 0 { // its first link is not settled yet
		fillLinks(r, attr, uint64(anchor))
	}
	return attr
}

// fillLinks completes the attributes of a version of an anchor's file.
func fillLinks(r statestore.Reader, attr *wire.Attr, anchor uint64) {
	d, _ := load[DirectoryRecord](r, key1(tableDirectory, anchor))
	attr.Anchor, attr.Names = anchor, d.shownNames()
}

// attrAt returns the attributes that Stat returns for a time, or nil. Only those of a stub depend on it.
func attrAt(r statestore.Reader, id eggs.InodeID, at int64) *wire.Attr {
	f, _ := load[FileRecord](r, key1(tableFile, id))
	if f.isStub() || f.GetStub() != nil && at < f.Stub.Since {
		return versionAttr(r, eggs.InodeID(f.Stub.Anchor), at)
	}
	return attrOf(r, id)
}

// resolveLinks replaces the links in the answer to a query of a past time by the versions of that time. Released
// clients open the target of such an entry, so the leader has to do that, although the versions may be in other shards.
func (s *Shard) resolveLinks(ctx context.Context, q *wire.ShardQuery, answer *wire.ShardAnswer) error {
	if queriedEpoch(q) != 0 {
		return nil
	}
	if v, e := q.GetLookup(), answer.GetLookup(); v.GetAt() != 0 && e.GetAnchor() != 0 {
		return s.resolveEntries(ctx, []*wire.Entry{e}, v.At, true)
	}
	v, page := q.GetReadDir(), answer.GetReadDir()
	if v.GetAt() == 0 || page == nil {
		return nil
	}
	return s.resolveEntries(ctx, page.Entries, v.At, v.Attrs)
}

// linksPerStat bounds the links that one query resolves. With the largest attributes its answer stays below the limit.
const linksPerStat = 512

// resolveEntries is resolveLinks for some entries.
func (s *Shard) resolveEntries(ctx context.Context, all []*wire.Entry, at int64, attrs bool) error {
	byShard := map[eggs.ShardID][]*wire.Entry{}
	for _, e := range all {
		if e.Anchor != 0 {
			shard := eggs.InodeID(e.Anchor).Shard()
			byShard[shard] = append(byShard[shard], e)
		}
	}
	if len(byShard) == 0 {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	for shard, links := range byShard {
		for some := range slices.Chunk(links, linksPerStat) {
			g.Go(func() (err error) {
				if caught := s.failOnPanic(func() { err = s.resolveIn(ctx, shard, some, at) }); caught != nil {
					return caught
				}
				return err
			})
		}
	}
	err := g.Wait()
	if caught, ok := errors.AsType[*bug.Error](err); ok { // a retry would fail again
		return caught
	}
	if err != nil { // never NotLeader, which would be about another shard
		return &eggs.Error{Op: queryOp, Kind: eggs.Unavailable, Err: err}
	}
	size := 0
	for _, e := range all {
		if size += e.Attr.SizeVT(); !attrs || size > 2*maxAnswer { // clients ask for attributes that are missing
			e.Attr = nil
		}
	}
	return nil
}

// resolveIn resolves links whose anchors are in one shard. An entry whose version is collected gets a target
// that no inode has, and so looks like that of any collected file.
func (s *Shard) resolveIn(ctx context.Context, shard eggs.ShardID, links []*wire.Entry, at int64) error {
	stat := &wire.Stat{At: at}
	for _, e := range links {
		stat.Ids = append(stat.Ids, e.Target)
	}
	ask := s.peers
	if shard == s.id {
		ask = s.Query
	}
	answer, err := ask(ctx, &wire.ShardQuery{Shard: uint32(shard), Query: &wire.ShardQuery_Stat{Stat: stat}})
	if err == nil && answer.Error != nil {
		err = answer.Error.AsError()
	}
	if err != nil {
		return err
	}
	found := answer.GetStat().GetAttrs()
	if len(found) != len(links) {
		return eggs.E(queryOp, eggs.Corrupt, "the answer about hard links has another length")
	}
	for i, e := range links {
		kind := eggs.InodeID(e.Target).Kind()
		e.Target, e.Attr, e.Anchor, e.Past = found[i].GetId(), found[i], 0, false
		if e.Target == 0 || found[i].GetTransient() {
			e.Target, e.Attr, e.Past = uint64(eggs.MakeInodeID(kind, 0)), nil, true
		}
	}
	return nil
}

func noPeers(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error) {
	return nil, eggs.E(queryOp, eggs.Unavailable, "no other shard is known")
}
