package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// stateAtTime is what the model's directories had at a time.
type stateAtTime struct {
	at    int64
	names map[uint64]map[string]uint64
}

type dirName struct {
	dir  uint64
	name string
}

// recordState records the present state, to be compared later with what the shard says of that time.
func (w *randomShard) recordState() {
	v := w.g.mem.View()
	defer v.Close()
	var st state
	b, _ := v.Get([]byte{tableState})
	st.decode(b)
	p := stateAtTime{at: int64(st.time), names: map[uint64]map[string]uint64{}}
	for dir, names := range w.edges {
		p.names[dir] = map[string]uint64{}
		for name, e := range names {
			p.names[dir][name] = e.target
		}
	}
	w.recordedStates = append(w.recordedStates, p)
}

// checkSnapshots compares every recorded state with what the shard lists, a page at a time, and looks up for that time.
// It leaves out names of which the collector has removed edges.
func (w *randomShard) checkSnapshots() {
	for _, p := range w.recordedStates {
		for dir, names := range p.names {
			if w.edges[dir] == nil {
				continue // removed, and maybe gone
			}
			seen := w.listAt(dir, p.at)
			for name, target := range names {
				if w.forgotten[dirName{dir, name}] {
					delete(seen, name)
					continue
				}
				if seen[name] != target {
					w.t.Fatalf("at %d %x/%s was %x, and is said to have been %x", p.at, dir, name, target, seen[name])
				}
				delete(seen, name)
				e := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{
					Lookup: &wire.Lookup{Dir: dir, Name: name, At: p.at},
				}}).GetLookup()
				if e.GetTarget() != target {
					w.t.Fatalf("at %d %x/%s was %x, and is looked up as %x", p.at, dir, name, target, e.GetTarget())
				}
			}
			for name, target := range seen {
				if !w.forgotten[dirName{dir, name}] {
					w.t.Fatalf("at %d %x had no %q, and is said to have had %x", p.at, dir, name, target)
				}
			}
		}
	}
}

func (w *randomShard) listAt(dir uint64, at int64) map[string]uint64 {
	seen := map[string]uint64{}
	for after, last := uint64(0), false; !last; {
		l := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ReadDir{
			ReadDir: &wire.ReadDir{Dir: dir, After: after, Limit: 1, At: at},
		}}).GetReadDir()
		for _, e := range l.Entries {
			if e.Hash <= after || seen[e.Name] != 0 {
				w.t.Fatalf("%x lists %q out of order, or twice", dir, e.Name)
			}
			seen[e.Name] = e.Target
		}
		after, last = l.Next, l.End
	}
	return seen
}

// exchange gives two names what the other had.
func (w *randomShard) exchange() {
	dir, from, to := w.dir(), w.name(), w.name()
	a, b := w.edges[dir][from], w.edges[dir][to]
	want := eggs.Other
	switch {
	case a == nil:
		want = eggs.NotExist
	case a.lock != 0:
		want = eggs.Locked
	case b == nil:
		want = eggs.NotExist
	case b.lock != 0:
		want = eggs.Locked
	}
	r := w.do(&wire.Verb{Verb: &wire.Verb_Rename{Rename: &wire.Rename{
		Dir: dir, From: from, To: to, Exchange: true,
	}}})
	if !w.expect("exchange", r, want) || from == to {
		return
	}
	w.archive(dir, from, false)
	w.archive(dir, to, false)
	w.edges[dir][from] = &namedEdge{target: b.target, time: r.Time}
	w.edges[dir][to] = &namedEdge{target: a.target, time: r.Time}
}
