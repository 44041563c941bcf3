package raftshard

import (
	"bytes"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// edgeGap is a cache: one name has no snapshot edge with a time in [from, to).
//
// The store keeps a tombstone for each deleted key until it compacts, and a scan steps over all in its range. Without
// the cache, removing n versions of a name from the oldest on would step over n²/2 of them.
type edgeGap struct {
	prefix   []byte // snapshotPrefix of the name; nil: nothing is known
	from, to eggs.Time
}

// added is called for each new snapshot edge.
func (g *edgeGap) added(key []byte) {
	if g.prefix != nil && bytes.HasPrefix(key, g.prefix) {
		*g = edgeGap{}
	}
}

// before returns the last snapshot edge of a name before time t, nil if there is none.
func (g *edgeGap) before(r statestore.Reader, p *dirEntry, t eggs.Time) (*SnapshotRecord, eggs.Time) {
	prefix := snapshotPrefix(p.dir, p.hash, p.name)
	key := func(t eggs.Time) []byte { return snapshotKey(p.dir, p.hash, p.name, t) }
	known := edgeGap{}
	if bytes.Equal(g.prefix, prefix) && g.to <= t {
		known = *g
	}
	s, at, found := firstEdge(r, key(known.to), key(t), true)
	if !found && known.from > 0 {
		s, at, found = firstEdge(r, prefix, key(known.from), true)
	}
	*g = edgeGap{prefix: prefix, to: t}
	if found {
		g.from = at + 1
	}
	return s, at
}

// firstEdge returns the first snapshot edge in a range of keys. s is nil if there is none or it can't be read.
func firstEdge(r statestore.Reader, lo, hi []byte, reverse bool) (s *SnapshotRecord, at eggs.Time, found bool) {
	if bytes.Compare(lo, hi) >= 0 {
		return nil, 0, false
	}
	r.Scan(lo, hi, reverse, func(k, v []byte) bool {
		if s, found = (&SnapshotRecord{}), true; s.UnmarshalVT(v) != nil {
			s = nil
		}
		_, _, _, at = splitSnapshotKey(k)
		return false
	})
	return s, at, found
}
