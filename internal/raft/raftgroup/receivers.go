package raftgroup

import (
	"slices"

	"eggsfs/eggs"
)

// snapshotReceiver is a member that was sent a snapshot. It needs the log from the snapshot's index on;
// without these entries it would be sent the next snapshot.
type snapshotReceiver struct {
	node    eggs.NodeID
	term    uint64 // in which this node leads
	index   uint64 // of the oldest entry that it needs
	sending bool
	large   bool
	until   int64 // Host.now when it is given up, if it stores nothing new before
}

// keepLogFor keeps the log for a member that is being sent a snapshot of index. The caller calls sent when
// that is over, and says whether the member has the snapshot.
func (g *Group) keepLogFor(n eggs.NodeID, term, index uint64) (sent func(ok bool)) {
	k := &snapshotReceiver{node: n, term: term, index: index, sending: true}
	g.mu.Lock()
	g.receivers = append(slices.DeleteFunc(g.receivers, func(k *snapshotReceiver) bool { return k.node == n }), k)
	g.mu.Unlock()
	return func(ok bool) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if k.sending, k.until = false, g.host.now()+int64(reconnect); !ok {
			k.until = 0
		}
	}
}

// markLarge notes that the snapshot that is being sent to a member is a large one.
func (g *Group) markLarge(n eggs.NodeID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, k := range g.receivers {
		k.large = k.large || k.node == n
	}
}

// hasLargeReceiver reports whether a member receives a large snapshot, or catches up after one. Another leader would
// lack the entries since the snapshot, and send it again.
func (g *Group) hasLargeReceiver(now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(g.receivers, func(k *snapshotReceiver) bool {
		return k.large && (k.sending || now <= k.until)
	})
}

// noteReceiver records how far a member has stored the log. One that has nearly all of it needs nothing kept.
// The caller holds mu.
func (g *Group) noteReceiver(n eggs.NodeID, term, match uint64) {
	g.receivers = slices.DeleteFunc(g.receivers, func(k *snapshotReceiver) bool {
		if k.node != n || k.term != term || k.sending {
			return false
		}
		if match > k.index {
			k.index, k.until = match, g.host.now()+int64(reconnect)
		}
		return match+promoteLag >= g.raft.LastIndex()
	})
}

// neededFrom returns the oldest entry that the receivers need, or 0. It forgets receivers that are away, and
// those whose entries are gone.
func (g *Group) neededFrom(now int64) (oldest uint64) {
	first := g.replica.oldestEntry()
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.receivers) == 0 {
		return 0
	}
	l := g.leadership.Load()
	g.receivers = slices.DeleteFunc(g.receivers, func(k *snapshotReceiver) bool {
		return l == nil || k.term != l.term || k.index+1 < first || !k.sending && now > k.until
	})
	for _, k := range g.receivers {
		if oldest == 0 || k.index < oldest {
			oldest = k.index
		}
	}
	return oldest
}

// neededLogs returns the oldest entry that receivers of snapshots need, of each group, or nil if they need
// none.
func (h *Host) neededLogs() *[eggs.Groups]uint64 {
	var all *[eggs.Groups]uint64
	for _, g := range h.Groups() {
		if from := g.neededFrom(h.now()); from != 0 {
			if all == nil {
				all = new([eggs.Groups]uint64)
			}
			all[g.id] = from
		}
	}
	return all
}
