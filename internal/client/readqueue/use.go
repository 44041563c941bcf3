package readqueue

import "eggsfs/eggs"

// Use is an open file. It counts as read for as long as it stays open, because reads from the page cache and through
// mappings never reach the client.
type Use struct {
	q       *Queue
	version func() eggs.InodeID
	seen    bool // it was open at the last check; under q.mu
}

// Begin registers an open file. version returns its newest published version, or 0.
func (q *Queue) Begin(version func() eggs.InodeID) *Use {
	if q == nil {
		return nil
	}
	u := &Use{q: q, version: version}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open[u] = struct{}{}
	return u
}

// End is called when the file is closed. u may be nil.
func (u *Use) End() {
	if u == nil {
		return
	}
	u.q.mu.Lock()
	defer u.q.mu.Unlock()
	delete(u.q.open, u)
}

// noteOpenFiles notes the files that have been open since the last check. Others may be open just to get their times
// set.
func (q *Queue) noteOpenFiles() {
	var lasting []*Use
	q.mu.Lock()
	for u := range q.open {
		if u.seen {
			lasting = append(lasting, u)
		}
		u.seen = true
	}
	q.mu.Unlock()
	for _, u := range lasting {
		q.Note(u.version(), 0)
	}
}
