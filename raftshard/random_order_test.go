package raftshard

import (
	"maps"
	"slices"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// order has some names of a directory put into its index.
func (w *randomShard) order() {
	want := eggs.Other
	if w.version() < wire.NameOrderVersion {
		want = eggs.Invalid
	}
	dir, limit := w.dir(), uint32(rapid.IntRange(0, 2).Draw(w.t, "limit"))
	w.expect("order", w.do(&wire.Verb{Verb: &wire.Verb_OrderNames{OrderNames: &wire.OrderNames{
		Dir: dir, Limit: limit,
	}}}), want)
}

// checkOrder lists each directory by name, two names at a time, and compares that with the model.
func (w *randomShard) checkOrder() {
	for dir, names := range w.edges {
		var want, got []string
		for name, e := range names {
			want = append(want, orderName(name, e.target))
		}
		slices.Sort(want)
		for from, end := "", false; !end; {
			l := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ReadDir{
				ReadDir: &wire.ReadDir{Dir: dir, ByName: true, AfterName: from, Limit: 2, Attrs: true},
			}}).GetReadDir()
			for _, e := range l.Entries {
				if m := names[e.Name]; m == nil || m.target != e.Target || m.time != e.Time {
					w.t.Fatalf("%x %s points to %x; the model says %v", dir, e.Name, e.Target, m)
				}
				from = orderName(e.Name, e.Target)
				got = append(got, from)
			}
			end = l.End
		}
		if !slices.Equal(got, want) {
			w.t.Fatalf("%x lists %q by name; it should be %q", dir, got, want)
		}
	}
}

// join moves the spans of a linked file to the end of one under construction.
func (w *randomShard) join() {
	to, ok := pick(w, "file", w.open)
	if !ok {
		return
	}
	dir := w.dir()
	name, ok := pick(w, "part", slices.Sorted(maps.Keys(w.edges[dir])))
	if !ok {
		return
	}
	e, want := w.edges[dir][name], eggs.Other
	switch {
	case len(w.pins.views) > 0: // the model has no shared spans: see TestJoinOfRetainedParts
		return
	case w.version() < wire.NameOrderVersion:
		want = eggs.Invalid
	case e.lock != 0:
		want = eggs.Locked
	case !slices.Contains(w.linked, e.target): // a directory or a symlink
		want = eggs.Invalid
	case w.dirty[to]:
		want = eggs.Conflict
	}
	r := w.do(&wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
		File: to, Cookie: w.cookie(to), Offset: w.size(to), Dir: dir, Name: name, Target: e.target,
	}}})
	if !w.expect("join", r, want) {
		return
	}
	w.content[to] = append(w.content[to], w.content[e.target]...)
	w.linked = slices.DeleteFunc(w.linked, func(x uint64) bool { return x == e.target })
	w.unlinkName(dir, name, false, r.Time)
}
