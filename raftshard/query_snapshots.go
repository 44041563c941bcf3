package raftshard

import (
	"bytes"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// listSnapshots lists the edges of the names that have snapshot edges. So its work depends on what was deleted, and not
// on what is there. With a name it lists that one, which may have only a current edge.
func (a *query) listSnapshots(v *wire.ListSnapshots) error {
	dir, d, err := a.dir(v.GetDir())
	if err != nil {
		return err
	}
	l := &history{query: a, dir: dir, limit: listLimit(v.GetLimit()), actors: v.GetActors(), out: &wire.SnapshotEdges{
		Now: int64(a.now), Dir: dirAttr(a.r, dir, d), End: true, Next: v.GetAfter(),
		Due: d.LeftDue, Basis: d.LeftBasis,
		RemovedLinks: d.Frozen,
	}}
	switch {
	case (v.GetBefore() != 0 || v.GetSince() != 0) && v.GetName() == "":
		return fail(eggs.Invalid, dir, "", "the versions before or since a time are those of one name")
	case v.GetBefore() != 0:
		a.newestEdges(dir, v, l.out)
	case v.GetSince() != 0:
		a.edgesSince(dir, v, l.out)
	case v.GetName() != "":
		hash := eggs.NameHash(v.Name)
		prefix := snapshotPrefix(dir, hash, v.Name)
		l.collectSnapshots(prefix, after(prefix))
		if l.name == "" {
			l.hash, l.name = hash, v.Name
		}
	case v.GetBack():
		l.back(v.GetAfter())
	default:
		lo := key2(tableSnapshot, dir, v.GetAfter()+1)
		if v.GetAfter() == 1<<64-1 {
			lo = after(key1(tableSnapshot, dir))
		}
		l.collectSnapshots(lo, after(key1(tableSnapshot, dir)))
	}
	l.current()
	a.finishEdges(dir, d, l.out, v.GetPresences())
	if v.GetRetained() {
		a.fillRetained(dir, l.out.Edges)
	}
	a.answer.Answer = &wire.ShardAnswer_ListSnapshots{ListSnapshots: l.out}
	return nil
}

// newestEdges answers with the newest edges of one name that are older than v.Before, in the order of time.
func (a *query) newestEdges(dir eggs.InodeID, v *wire.ListSnapshots, out *wire.SnapshotEdges) {
	limit, hash := min(listLimit(v.Limit), maxHistory), eggs.NameHash(v.Name)
	if e := a.currentEdge(dir, hash, v.Name); e != nil && e.Time < v.Before {
		out.Edges = append(out.Edges, e)
	}
	a.r.Scan(snapshotPrefix(dir, hash, v.Name), snapshotKey(dir, hash, v.Name, eggs.Time(v.Before)), true,
		func(k, val []byte) bool {
			if len(out.Edges) == limit {
				out.End = false
				return false
			}
			if e := snapshotEdgeOf(k, val, v.Actors); e != nil {
				out.Edges = append(out.Edges, e)
			}
			return true
		})
	slices.Reverse(out.Edges)
}

// edgesSince answers with the edge that a name had at v.Since and the later ones, in the order of time.
func (a *query) edgesSince(dir eggs.InodeID, v *wire.ListSnapshots, out *wire.SnapshotEdges) {
	limit, hash := min(listLimit(v.Limit), maxHistory), eggs.NameHash(v.Name)
	prefix := snapshotPrefix(dir, hash, v.Name)
	first := snapshotKey(dir, hash, v.Name, eggs.Time(v.Since))
	a.r.Scan(prefix, after(first), true, func(k, _ []byte) bool {
		first = bytes.Clone(k)
		return false
	})
	a.r.Scan(first, after(prefix), false, func(k, val []byte) bool {
		if len(out.Edges) == limit {
			out.End = false
			return false
		}
		if e := snapshotEdgeOf(k, val, v.Actors); e != nil {
			out.Edges = append(out.Edges, e)
		}
		return true
	})
	if e := a.currentEdge(dir, hash, v.Name); e != nil && out.End {
		out.Edges = append(out.Edges, e)
	}
}

// currentEdge returns the current edge of a name as one of its history, nil when there is none.
func (a *query) currentEdge(dir eggs.InodeID, hash uint64, name string) *wire.SnapshotEdge {
	e, ok := load[EdgeRecord](a.r, nameKey(tableEdge, dir, hash, name))
	if !ok {
		return nil
	}
	return &wire.SnapshotEdge{
		Name: name, Target: e.Target, Time: e.Time, Owned: true, Current: true,
		Origin: e.Origin, ObjectLock: e.ObjectLock.wire(), Anchor: e.Anchor, Presences: wirePresences(e.Presences),
	}
}

// snapshotEdgeOf returns a stored snapshot edge, nil when it can't be read.
func snapshotEdgeOf(k, v []byte, withActor bool) *wire.SnapshotEdge {
	var s SnapshotRecord
	if s.UnmarshalVT(v) != nil {
		return nil
	}
	if !withActor {
		s.Actor = nil
	}
	if !s.isErased() {
		s.Size = 0 // see fillRetained
	}
	_, _, name, time := splitSnapshotKey(k)
	return &wire.SnapshotEdge{
		Name: string(name), Target: s.Target, Time: int64(time), Owned: s.Owned, Thin: s.Thin,
		Origin: s.Origin, ObjectLock: s.ObjectLock.wire(), Hidden: s.Hidden, Anchor: s.Anchor,
		Presences: wirePresences(s.Presences), RenamedTo: s.RenamedTo, Actor: s.actor(), Interim: s.Interim,
		Size: s.Size, Intermediate: s.Intermediate,
	}
}

// history collects edges name by name.
type history struct {
	*query
	dir    eggs.InodeID
	limit  int
	actors bool
	out    *wire.SnapshotEdges
	size   int
	name   string // whose edges are being collected
	hash   uint64
	edges  int    // how many of them
	rest   []byte // where the next name begins, when this one has too many; nil otherwise
}

// collectSnapshots collects the snapshot edges between two keys, until the answer is full.
func (h *history) collectSnapshots(lo, hi []byte) {
	for lo != nil {
		h.rest = nil
		h.r.Scan(lo, hi, false, h.edge)
		lo = h.rest
	}
}

// back collects the names whose hashes are below one, from the last; 0: of all.
func (h *history) back(below uint64) {
	lo, hi := key1(tableSnapshot, h.dir), after(key1(tableSnapshot, h.dir))
	if below != 0 {
		hi = key2(tableSnapshot, h.dir, below)
	}
	for h.out.End {
		var last []byte // where the names with the next hash begin
		h.r.Scan(lo, hi, true, func(k, _ []byte) bool {
			_, hash, _, _ := splitSnapshotKey(k)
			last = key2(tableSnapshot, h.dir, hash)
			return false
		})
		if last == nil {
			return
		}
		h.collectSnapshots(last, hi) // edge clears out.End when the answer is full
		hi = last
	}
}

// edge takes one snapshot edge. It stops between two hashes only.
func (h *history) edge(k, v []byte) bool {
	_, hash, name, _ := splitSnapshotKey(k)
	if hash != h.hash || string(name) != h.name {
		h.current()
		full := len(h.out.Edges) >= h.limit || h.size > maxAnswer
		if full && hash != h.hash {
			h.out.End, h.name = false, ""
			return false
		}
		h.name, h.hash, h.edges = string(name), hash, 0
	}
	if h.edges++; h.edges > maxHistory { // the collector and client.Past ask for the name by itself
		h.rest = after(snapshotPrefix(h.dir, hash, h.name))
		return false
	}
	if e := snapshotEdgeOf(k, v, h.actors); e != nil {
		h.out.Next = hash
		h.add(e)
	}
	return true
}

func (h *history) add(e *wire.SnapshotEdge) {
	h.out.Edges = append(h.out.Edges, e)
	h.size += 32 + len(e.Name) + len(e.RenamedTo) + e.ObjectLock.SizeVT() + 20*len(e.Presences) + e.Actor.SizeVT()
}

// current adds the current edge of the name just collected.
func (h *history) current() {
	if h.name == "" {
		return
	}
	if e := h.currentEdge(h.dir, h.hash, h.name); e != nil {
		h.out.Next = h.hash
		h.add(e)
	}
}
