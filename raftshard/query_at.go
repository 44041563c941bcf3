package raftshard

import (
	"cmp"
	"math"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// maxSnapshotRows bounds the edges that one snapshot query reads. Most of them may be of other times: a name in a
// directory of logs has thousands of versions.
const maxSnapshotRows = 100_000

// edgeAt finds the edge that a name had at a time: the newest that is not younger.
func edgeAt(r statestore.Reader, dir eggs.InodeID, name string, at int64) (*wire.Entry, bool) {
	hash := eggs.NameHash(name)
	e, ok := load[EdgeRecord](r, nameKey(tableEdge, dir, hash, name))
	if ok && e.Time <= at {
		return &wire.Entry{Name: name, Target: e.Target, Time: e.Time, Hash: hash, Anchor: e.Anchor}, true
	}
	var found *wire.Entry
	r.Scan(snapshotPrefix(dir, hash, name), after(snapshotKey(dir, hash, name, eggs.Time(at))), true,
		func(k, v []byte) bool {
			found = snapshotEntry(k, v)
			return false
		})
	return found, found != nil && found.Target != 0
}

// snapshotEntry returns a snapshot edge as an entry. That of a deletion marker has no target.
func snapshotEntry(k, v []byte) *wire.Entry {
	var s SnapshotRecord
	if s.UnmarshalVT(v) != nil {
		return nil
	}
	_, hash, name, time := splitSnapshotKey(k)
	return &wire.Entry{
		Name: string(name), Target: s.Target, Time: int64(time), Hash: hash, Past: !s.Owned, Anchor: s.Anchor,
	}
}

// lookupAt answers the edge that a name had.
func (a *query) lookupAt(v *wire.Lookup) error {
	dir, _, err := a.dir(v.Dir)
	if err != nil {
		return err
	}
	e, ok := edgeAt(a.r, dir, v.Name, v.At)
	if !ok {
		return fail(eggs.NotExist, dir, v.Name, "")
	}
	if id := eggs.InodeID(e.Target); id.Shard() == a.s.id && e.Anchor == 0 {
		e.Attr = a.attrsOf(id)[0]
	}
	a.answer.Answer = &wire.ShardAnswer_Lookup{Lookup: e}
	return nil
}

// readDirAt lists the entries at a time in the order of their hashes: the current edges that existed then, and for
// the other names the snapshot edge of that time.
func (a *query) readDirAt(v *wire.ReadDir) error {
	dir, d, err := a.dir(v.Dir)
	if err != nil {
		return err
	}
	l := &snapshotListing{query: a, dir: dir, at: v.At, limit: listLimit(v.Limit), through: math.MaxUint64}
	if v.After < math.MaxUint64 {
		l.collectSnapshots(v.After + 1)
		l.current(v.After + 1)
	}
	out := &wire.Entries{Entries: l.merge(), Owner: d.Owner, Next: l.through, End: l.through == math.MaxUint64}
	out.ExpiredUntil, out.Incomplete = d.lastExpiry(), d.incompleteTimes()
	out.RecordedSince = expiryRecordedSince(a.r, d, v.At)
	if v.Attrs {
		n := len(out.Entries)
		a.fillAttrs(out)
		if kept := len(out.Entries); kept < n {
			out.Next = out.Entries[kept-1].Hash
		}
	}
	a.answer.Answer = &wire.ShardAnswer_ReadDir{ReadDir: out}
	return nil
}

// snapshotListing collects the names that a directory had at a time.
type snapshotListing struct {
	*query
	dir     eggs.InodeID
	at      int64
	limit   int
	through uint64 // names of hashes up to this are collected
	was     []*wire.Entry
	is      []*wire.Entry
}

// page counts what one of the two walks reads, so that it ends between two hashes.
type page struct {
	limit, names, rows, size int
	hash                     uint64
}

// full reports whether a walk that comes to this hash has enough.
func (p *page) full(hash uint64) bool {
	if hash != p.hash && p.rows > 0 &&
		(p.names >= p.limit || p.size > maxAnswer || p.rows >= maxSnapshotRows) {
		return true
	}
	p.hash = hash
	p.rows++
	return false
}

func (p *page) add(name string) {
	p.names++
	p.size += entryOverhead + len(name)
}

// collectSnapshots collects, for each name with snapshot edges, the newest one that existed at that time.
func (l *snapshotListing) collectSnapshots(first uint64) {
	p := &page{limit: l.limit}
	l.r.Scan(key2(tableSnapshot, l.dir, first), after(key1(tableSnapshot, l.dir)), false,
		func(k, v []byte) bool {
			_, hash, name, time := splitSnapshotKey(k)
			if p.full(hash) {
				l.through = p.hash
				return false
			}
			if int64(time) > l.at {
				return true
			}
			e := snapshotEntry(k, v)
			if e == nil {
				return true
			}
			if n := len(l.was); n > 0 && l.was[n-1].Hash == hash && l.was[n-1].Name == string(name) {
				l.was[n-1] = e
				return true
			}
			l.was = append(l.was, e)
			p.add(e.Name)
			return true
		})
}

// current collects the current edges that existed at that time, up to the hash that collectSnapshots reached.
func (l *snapshotListing) current(first uint64) {
	hi := after(key1(tableEdge, l.dir))
	if l.through < math.MaxUint64 {
		hi = key2(tableEdge, l.dir, l.through+1)
	}
	p := &page{limit: l.limit}
	l.r.Scan(key2(tableEdge, l.dir, first), hi, false, func(k, v []byte) bool {
		_, hash, name := splitNameKey(k)
		if p.full(hash) {
			l.through = p.hash
			return false
		}
		var e EdgeRecord
		if e.UnmarshalVT(v) != nil || e.Time > l.at {
			return true
		}
		l.is = append(l.is, &wire.Entry{
			Name: string(name), Target: e.Target, Time: e.Time, Hash: hash, Anchor: e.Anchor,
		})
		p.add(string(name))
		return true
	})
}

// merge merges the two. A current edge that existed at that time is newer than any snapshot edge.
func (l *snapshotListing) merge() []*wire.Entry {
	all := l.is
	now := make(map[string]bool, len(l.is))
	for _, e := range l.is {
		now[e.Name] = true
	}
	for _, e := range l.was {
		if e.Target != 0 && e.Hash <= l.through && !now[e.Name] {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b *wire.Entry) int {
		return cmp.Or(cmp.Compare(a.Hash, b.Hash), cmp.Compare(a.Name, b.Name))
	})
	return all
}
