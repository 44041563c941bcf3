package raftlog

import (
	"sort"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// A group without new entries has its last ones far back in the file. There they would keep everything after them from
// being truncated. So up to this much of a group is rewritten at the end. A group that needs more does keep the
// file from being truncated.
const (
	rewriteEntries = 64        // of one group
	rewriteBytes   = 256 << 10 // of one group; all 257 together stay below a commit's timeout

	// A group that is stopped, or has no majority, never applies its last entries. So up to heldBytes are rewritten of
	// a group that has no entry in the tail, once that costs at most half of what it frees.
	heldBytes = 80 << 20 // more than a shard has in flight
)

// The default limits of the log.
const (
	// DefaultLimit is how many bytes the log may have before it is truncated: what a start has to
	// read, at about 200 MB/s. More makes truncations rarer.
	DefaultLimit = 64 << 20

	// DefaultTail is how many of them stay. What a follower misses until its absence is noticed should be among them.
	DefaultTail = 24 << 20
)

// truncation is a truncation of the logs of all groups.
type truncation struct {
	tail    int64                // bytes to keep, whatever is needed
	durable *[eggs.Groups]uint64 // up to which index each group's entries are in its state, durably
	freed   int64                // the answer: bytes
}

// groupTruncation is the part of one group.
type groupTruncation struct {
	oldest  uint64     // sequence number of the oldest entry needed; 0: all of them are in the tail
	rewrite []raft.Log // the entries needed, to be rewritten; none: they stay where they are
	bytes   int        // of rewrite
}

// Truncate removes entries that no group needs any longer, and returns how many bytes that freed. The newest
// tail bytes stay in any case. durable has the index up to which each group's entries are in its state,
// durably.
func (l *Log) Truncate(tail int64, durable *[eggs.Groups]uint64) (freed int64, err error) {
	c := &truncation{tail: tail, durable: durable}
	err = l.submit(&writeRequest{truncation: c})
	return c.freed, err
}

// truncateNow runs on the committer, so nothing is appended meanwhile.
//
// A group needs its entries from the index on up to which its state is durable. It needs the entry at that
// index too, since raft asks for its term to append after it. The floor is the sequence number from which
// records count. It rises to the oldest entry needed, apart from those that are rewritten at the end, but
// leaves at least tail bytes.
//
// Entries to be rewritten, and terms and votes from below the floor, are written first, those of each
// group in one frame of the journal. The last frame has the new floor. Before that frame is durable, all
// records count that did; afterwards none below the floor does.
func (l *Log) truncateNow(c *truncation) error {
	cuts, floor, holder, err := l.plan(c, 0)
	if err == nil && holder < eggs.Groups {
		spare := int(l.sizes.total-c.tail) / 2
		large, higher, _, failed := l.plan(c, spare)
		if err = failed; rewrittenBytes(large, higher) <= int(l.sizes.total-l.sizes.bytesFrom(higher))/2 {
			cuts, floor = large, higher
		}
	}
	if err != nil {
		return l.fail("raftlog.Log.truncate", err)
	}
	if floor <= l.first {
		l.warnHeld(holder)
		return nil
	}
	before := l.sizes.total
	if err := l.rewriteNeeded(cuts, floor); err != nil {
		return err
	}
	for i := range cuts {
		l.groups[i].replayRewritten(cuts[i].rewrite, l)
		l.groups[i].raiseFloor(floor)
	}
	l.first = floor
	l.sizes.dropBelow(floor)
	l.bytes.Store(l.sizes.total)
	c.freed = before - l.sizes.total
	return nil
}

// plan returns the part of each group, the floor, and the group that holds it down, or eggs.Groups. Up to spare bytes
// are rewritten beyond the usual limits.
func (l *Log) plan(c *truncation, spare int) (cuts []groupTruncation, floor uint64, holder eggs.GroupID, err error) {
	floor, holder = min(l.sizes.tailFrom(c.tail), l.next), eggs.Groups
	cuts = make([]groupTruncation, len(l.groups))
	for i := range l.groups {
		if cuts[i], err = l.groups[i].planTruncation(c.durable[i], floor, min(spare, heldBytes)); err != nil {
			return nil, 0, 0, err
		}
		if cuts[i].bytes > rewriteBytes {
			spare -= cuts[i].bytes
		}
		if at := cuts[i].oldest; at != 0 && at < floor && cuts[i].rewrite == nil {
			floor, holder = at, eggs.GroupID(i)
		}
	}
	return cuts, floor, holder, nil
}

func rewrittenBytes(cuts []groupTruncation, floor uint64) (sum int) {
	for _, cut := range cuts {
		if cut.oldest < floor {
			sum += cut.bytes
		}
	}
	return sum
}

// rewriteNeeded writes what is needed from below the floor at the end of the log, and then the floor.
func (l *Log) rewriteNeeded(cuts []groupTruncation, floor uint64) error {
	var recs []*raft.Log
	size := 0
	for i := range cuts {
		cut := &cuts[i]
		if cut.oldest >= floor {
			cut.rewrite = nil // the floor is now below them
		}
		cut.rewrite = append(cut.rewrite, l.groups[i].stableBelow(floor)...)
		for j := range cut.rewrite {
			recs = append(recs, &cut.rewrite[j])
			size += recordSize(&cut.rewrite[j])
		}
		if size > batchBytes {
			if err := l.write(recs, l.first); err != nil {
				return err
			}
			recs, size = nil, 0
		}
	}
	return l.write(recs, floor)
}

// warnHeld warns periodically that a group keeps the log from being truncated: it applies nothing, or waits
// for a snapshot.
func (l *Log) warnHeld(id eggs.GroupID) {
	if id < eggs.Groups && time.Since(l.warned) > time.Minute {
		l.warned = time.Now()
		l.log.Warn("a group holds the log: its entries are not applied", "group", id.String(),
			"bytes", l.bytes.Load())
	}
}

// planTruncation finds the oldest entry that the group needs, if that is below the floor, and reads the
// entries that are to be rewritten. Those may have spare bytes if all are below the floor.
func (g *Group) planTruncation(durable, floor uint64, spare int) (groupTruncation, error) {
	g.mu.RLock()
	pos, first, last := g.pos, g.first, g.last()
	g.mu.RUnlock() // only the committer changes the elements of pos
	if len(pos) == 0 || pos[0]>>1 >= floor {
		return groupTruncation{}, nil
	}
	keep := first + uint64(entriesBelow(pos, floor))
	index := max(min(durable, keep, last), first)
	c := groupTruncation{oldest: pos[index-first] >> 1}
	if c.oldest >= floor {
		return groupTruncation{}, nil
	}
	limit := rewriteBytes
	if keep > last && spare > 0 {
		limit = max(limit, spare)
	} else if last-index >= rewriteEntries {
		return c, nil
	}
	for i := index; i <= last; i++ {
		var r raft.Log
		if err := g.log.read(g.id, i, pos[i-first]>>1, &r); err != nil {
			return c, err
		}
		tagRecord(&r, recordEntry, g.id, i)
		if c.bytes += recordSize(&r); c.bytes > limit {
			return groupTruncation{oldest: c.oldest}, nil
		}
		c.rewrite = append(c.rewrite, r)
	}
	return c, nil
}

// entriesBelow returns how many of the positions are below a sequence number.
func entriesBelow(pos []uint64, floor uint64) int {
	return sort.Search(len(pos), func(i int) bool { return pos[i]>>1 >= floor })
}

// stableBelow returns the records of term and vote, if they are below the floor.
func (g *Group) stableBelow(floor uint64) []raft.Log {
	g.mu.RLock()
	defer g.mu.RUnlock()
	var out []raft.Log
	if g.termSeq != 0 && g.termSeq < floor {
		r := raft.Log{Data: stableData(g.term, nil)}
		tagRecord(&r, recordStable, g.id, uint64(stableTerm))
		out = append(out, r)
	}
	if g.voteSeq != 0 && g.voteSeq < floor {
		r := raft.Log{Data: stableData(g.voteTerm, g.voteFor)}
		tagRecord(&r, recordStable, g.id, uint64(stableVote))
		out = append(out, r)
	}
	return out
}

// replayRewritten updates the positions of records that were rewritten.
func (g *Group) replayRewritten(rewritten []raft.Log, l *Log) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range rewritten {
		m := l.info(&rewritten[i])
		g.replay(&m, rewritten[i].Index)
	}
}

// raiseFloor forgets the entries below the floor.
func (g *Group) raiseFloor(floor uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.dropBelow(entriesBelow(g.pos, floor))
}
