package vfs

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

const (
	// moveMemory is how long a move is remembered. By then the holder of a lock has followed the file (followMove),
	// or has been silent for long enough to be evicted.
	moveMemory = time.Minute
	// maxMoves is how many names a generation of recentMoves has. One takes about 150 bytes.
	maxMoves = 1 << 14
	// maxMoveSources is how many earlier directories of one file are remembered. Each costs its locks a query.
	maxMoveSources = 4
)

// byFileOnly stands for the name in a test that only the ids of a file should match: another file may have its name.
const byFileOnly = "(moved file)"

// recentMoves remembers from which directories this mount has moved files. Another mount's locks stay there until that
// mount notices the move. A rename must not ask for them: it would wait for a mount that has the delegation.
type recentMoves struct {
	mu       sync.Mutex
	new, old map[dentry][]moveSource // two generations, by the present name
	begun    time.Time               // of new
}

type moveSource struct {
	dir   eggs.InodeID
	until time.Time
}

// note records a rename before it is sent. If it fails, the record costs only a query.
func (m *recentMoves) note(from, to dentry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var list []moveSource
	if from.dir != to.dir {
		list = append(list, moveSource{from.dir, time.Now().Add(moveMemory)})
	}
	for _, s := range slices.Concat(m.sourcesOf(from), m.sourcesOf(to)) {
		known := slices.ContainsFunc(list, func(other moveSource) bool { return other.dir == s.dir })
		if !known && s.dir != to.dir && len(list) < maxMoveSources {
			list = append(list, s)
		}
	}
	if len(list) == 0 {
		return
	}
	if m.new == nil || len(m.new) >= maxMoves || time.Since(m.begun) >= moveMemory {
		m.new, m.old, m.begun = map[dentry][]moveSource{}, m.new, time.Now()
	}
	m.new[to] = list
}

// sourcesOf returns the records of a name that have not expired. mu is held.
func (m *recentMoves) sourcesOf(at dentry) []moveSource {
	list, ok := m.new[at]
	if !ok {
		list = m.old[at]
	}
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
