package vfs

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru"
)

// moveMemory is how long a move is remembered, in about 150 bytes. By then the holder of a lock has followed the file
// (followMove), or has been silent for long enough to be evicted.
const moveMemory = time.Minute

// byFileOnly stands for the name in a test that only the ids of a file should match: another file may have its name.
const byFileOnly = "(moved file)"

// recentMoves remembers from which directories this mount has moved files. Another mount's locks stay there until that
// mount notices the move. A rename must not ask for them: it would wait for a mount that has the delegation.
type recentMoves struct {
	mu     sync.Mutex
	byName lru.Expiring[dentry, []moveSource] // by the present name
}

type moveSource struct {
	dir   eggs.InodeID
	until time.Time
}

// note records a rename before it is sent. If it fails, the record costs only a query.
func (m *recentMoves) note(from, to dentry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(from, to, m.sourcesOf(to))
}

// replaced follows a rename that has succeeded, and forgets the moves of the name's previous file. Each would cost the
// locks of the name a query.
func (m *recentMoves) replaced(from, to dentry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(from, to, nil)
}

// set gives the name to the sources of the file at from, and further ones. mu is held.
func (m *recentMoves) set(from, to dentry, further []moveSource) {
	list := slices.Concat([]moveSource{{from.dir, time.Now().Add(moveMemory)}}, m.sourcesOf(from), further)
	list = slices.DeleteFunc(list, func(s moveSource) bool { return s.dir == to.dir })
	if len(list) == 0 {
		m.byName.Remove(to)
		return
	}
	slices.SortFunc(list, func(a, b moveSource) int {
		return cmp.Or(cmp.Compare(a.dir, b.dir), b.until.Compare(a.until))
	})
	m.byName.Put(to, slices.CompactFunc(list, func(a, b moveSource) bool { return a.dir == b.dir }))
}

// sourcesOf returns the records of a name that have not expired. mu is held.
func (m *recentMoves) sourcesOf(at dentry) []moveSource {
	list, _ := m.byName.Get(at)
	return slices.DeleteFunc(slices.Clone(list), func(s moveSource) bool { return time.Now().After(s.until) })
}

// sources returns where else a file with these names may be locked.
func (m *recentMoves) sources(names []dentry) (list []dentry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, at := range names {
		for _, s := range m.sourcesOf(at) {
			list = append(list, dentry{s.dir, byFileOnly})
		}
	}
	return list
}

// leftBehind returns another mount's lock that is in the way of a range, in a directory that the file was moved from.
func (t *locks) leftBehind(
	ctx context.Context, c lockClaim, kind client.LockKind, wanted client.LockRange,
) (*obstacle, error) {
	for _, source := range t.moves.sources(c.names) {
		at := lockedName{source, kind}
		switch conflict, err := t.cluster.test(ctx, at, wanted, c.files); {
		case err != nil:
			return nil, err
		case conflict != nil:
			return &obstacle{at: at, wanted: wanted, files: c.files}, nil
		}
	}
	return nil, nil
}
