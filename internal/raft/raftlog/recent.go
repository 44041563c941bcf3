package raftlog

import "github.com/hashicorp/raft"

// recentEntries bounds the recent entries that the groups keep in memory, all groups together. It belongs to
// the committer.
type recentEntries struct {
	fifo  []recentEntry // a ring
	head  int
	count int
	bytes int
}

type recentEntry struct {
	group *Group
	index uint64
	size  int
}

// add counts an entry that the group keeps, and has groups forget older ones.
func (r *recentEntries) add(g *Group, l *raft.Log) {
	if r.count == len(r.fifo) {
		bigger := make([]recentEntry, max(1024, 2*r.count))
		n := copy(bigger, r.fifo[r.head:])
		copy(bigger[n:], r.fifo[:r.head])
		r.fifo, r.head = bigger, 0
	}
	e := recentEntry{group: g, index: l.Index, size: recordSize(l)}
	r.fifo[(r.head+r.count)%len(r.fifo)] = e
	r.count++
	r.bytes += e.size
	for r.bytes > recentBytes {
		old := r.fifo[r.head]
		r.head = (r.head + 1) % len(r.fifo)
		r.count--
		r.bytes -= old.size
		old.group.forgetOldest(old.index)
	}
}

// remember keeps an entry that was just stored. The caller holds mu.
func (g *Group) remember(l *raft.Log) {
	if len(g.recent) == 0 || l.Index != g.recentFirst+uint64(len(g.recent)) {
		g.recent, g.recentFirst = g.recent[:0], l.Index
	}
	g.recent = append(g.recent, l)
}

// forgetFrom forgets recent entries from index on. The caller holds mu.
func (g *Group) forgetFrom(index uint64) {
	if index < g.recentFirst {
		index = g.recentFirst
	}
	if n := index - g.recentFirst; n < uint64(len(g.recent)) {
		clear(g.recent[n:])
		g.recent = g.recent[:n]
	}
}

// forgetOldest forgets the oldest recent entry, if it is the one at index. An entry that was voided and
// stored again may be forgotten too early, which costs a read.
func (g *Group) forgetOldest(index uint64) {
	g.mu.Lock()
	if len(g.recent) > 0 && g.recentFirst == index {
		g.recent[0] = nil
		g.recent, g.recentFirst = g.recent[1:], index+1
	}
	if len(g.recent) == 0 {
		g.recent = nil
	}
	g.mu.Unlock()
}
