package raftshard

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

const (
	// overdueSeconds is wire.RegistrationOverdue in the leader's count of seconds.
	overdueSeconds = int64(wire.RegistrationOverdue / time.Second)
	// abandonedSeconds is when an overdue registration is evicted though it is in nobody's way. Until then a client
	// that was suspended or cut off keeps its locks. Its session ends at that time, too.
	abandonedSeconds = 3600
	// contendedTime is how long a directory is not delegated after a recall. With less, clients that take turns would
	// pay a recall for each operation instead of one commit.
	contendedTime = 10 * time.Second
)

// liveness is what a leader knows about the clients of registrations during one term. Its time is a count of the
// seconds in which the leader ran and had a majority, so an outage of the cluster makes no client overdue.
type liveness struct {
	anyOverdue atomic.Bool // as of the last second

	mu        sync.Mutex
	seconds   int64
	clients   map[uint64]clientWatch
	contended map[eggs.InodeID]time.Time // the last recall
}

// clientWatch has one client's registrations.
type clientWatch map[watchKey]*watch

type watchKey struct {
	dir    eggs.InodeID
	number uint64
}

func (g *registration) watchKey() watchKey { return watchKey{g.dir, g.rec.Number} }

// watch is the leader's knowledge of one registration. liveness.mu guards it.
type watch struct {
	heard    int64                       // the second of the last heartbeat, or when the leader first saw it
	recalls  map[wire.RecallReason]int64 // the unanswered ones, and since when
	evicting bool                        // final: the eviction may be in the log
	seen     int64                       // the last second in which it was stored

	// When a lookup first recalled the delegation, and the time at which that was granted.
	lookupRecall time.Time
	delegation   int64
}

// waited returns for how many seconds the client has been silent, or has left a recall unanswered.
func (w *watch) waited(now int64) int64 {
	since := w.heard
	for _, at := range w.recalls {
		since = min(since, at)
	}
	return now - since
}

// recall returns the open recall. The answer to a removal also returns the delegation.
func (w *watch) recall() (reason wire.RecallReason) {
	for r := range w.recalls {
		reason = max(reason, r)
	}
	return reason
}

// settle ends the recalls that the state shows as answered, or as needless by now.
func (w *watch) settle(r statestore.Reader, g *registration) {
	maps.DeleteFunc(w.recalls, func(reason wire.RecallReason, _ int64) bool {
		if reason == wire.RecallReason_RECALL_DELEGATION {
			return delegateOf(r, g.dir) != g.client
		}
		return occupied(r, g.dir)
	})
}

// watch returns the record of a registration. One that is new to this leader counts as just heard. mu is held.
func (l *liveness) watch(g *registration) *watch {
	if l.clients == nil {
		l.clients = map[uint64]clientWatch{}
	}
	c := l.clients[g.client]
	if c == nil {
		c = clientWatch{}
		l.clients[g.client] = c
	}
	w := c[g.watchKey()]
	if w == nil {
		w = &watch{heard: l.seconds, seen: l.seconds + 1} // the view of a tick in progress may be older than it
		c[g.watchKey()] = w
	}
	return w
}

// tick counts a second, in which r was read linearizably. It returns the registrations that are to be evicted, and
// whether there are any at all.
func (l *liveness) tick(r statestore.Reader) (evict []*registration, some bool) {
	var all []*registration
	scanRegistrations(r, []byte{tableRegistration}, func(g *registration) bool {
		all = append(all, g)
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seconds++
	overdue := false
	for _, g := range all {
		w := l.watch(g)
		w.seen = l.seconds
		w.settle(r, g)
		overdue = overdue || w.evicting || w.waited(l.seconds) > overdueSeconds
		if w.evicting = w.evicting || w.waited(l.seconds) > abandonedSeconds; w.evicting {
			evict = append(evict, g)
		}
	}
	l.anyOverdue.Store(overdue)
	maps.DeleteFunc(l.clients, func(_ uint64, c clientWatch) bool {
		maps.DeleteFunc(c, func(_ watchKey, w *watch) bool { return w.seen < l.seconds })
		return len(c) == 0
	})
	maps.DeleteFunc(l.contended, func(_ eggs.InodeID, at time.Time) bool { return time.Since(at) >= contendedTime })
	return evict, len(l.clients) > 0
}

// hear notes a heartbeat, and returns the client's records for states. It must be called before the state is read: an
// eviction is then either prevented by it, or marked in a record that it returns.
func (l *liveness) hear(client uint64) clientWatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.clients[client] {
		w.heard = l.seconds
	}
	return maps.Clone(l.clients[client])
}

// states returns the answer to a heartbeat.
func (l *liveness) states(r statestore.Reader, client uint64, heard clientWatch) (all []*wire.RegistrationState) {
	for _, dir := range registeredDirs(r, client) {
		g := loadRegistration(r, dir, client)
		if g == nil {
			continue
		}
		st := &wire.RegistrationState{Dir: uint64(dir), Number: g.rec.Number, Delegated: delegateOf(r, dir) == client}
		if w := heard[g.watchKey()]; w != nil {
			st.Recall, st.Evicting = l.verdict(r, g, w)
		}
		all = append(all, st)
	}
	return all
}

// verdict returns the open recall of a registration, and whether it is being evicted. A panic leaves the record valid,
// since settle only ends recalls that are over.
func (l *liveness) verdict(r statestore.Reader, g *registration, w *watch) (_ wire.RecallReason, evicting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.settle(r, g)
	return w.recall(), w.evicting
}

// condemn reports whether a registration is overdue. If so, no heartbeat confirms it any more.
func (l *liveness) condemn(r statestore.Reader, g *registration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.watch(g)
	w.settle(r, g)
	w.evicting = w.evicting || w.waited(l.seconds) > overdueSeconds
	return w.evicting
}

// noteRecall notes that a recall is sent. A repeated one does not give the client more time.
func (l *liveness) noteRecall(g *registration, reason wire.RecallReason) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.watch(g)
	if w.recalls == nil {
		w.recalls = map[wire.RecallReason]int64{}
	}
	if _, open := w.recalls[reason]; !open {
		w.recalls[reason] = l.seconds
	}
	if l.contended == nil {
		l.contended = map[eggs.InodeID]time.Time{}
	}
	l.contended[g.dir] = time.Now()
}

// noteLookupRecall returns when a lookup first recalled the present delegation of a registration. Such a recall does
// not make the directory contended, since the reader does not want to write.
func (l *liveness) noteLookupRecall(g *registration) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.watch(g)
	if w.delegation != g.rec.PostponesSince {
		w.lookupRecall, w.delegation = time.Now(), g.rec.PostponesSince
	}
	return w.lookupRecall
}

// isContended reports whether a directory had a recall lately.
func (l *liveness) isContended(dir eggs.InodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, ok := l.contended[dir]
	return ok && time.Since(at) < contendedTime
}

// describe returns for how many seconds a registration's client has been silent, and its open recall.
func (l *liveness) describe(g *registration) (silent uint32, recall wire.RecallReason) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.clients[g.client][g.watchKey()]; w != nil {
		return uint32(l.seconds - w.heard), w.recall()
	}
	return 0, wire.RecallReason_RECALL_NONE
}
