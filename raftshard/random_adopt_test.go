package raftshard

import (
	"regexp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// oneSpan matches the content of a file that has one span of blocks.
var oneSpan = regexp.MustCompile(`^\[\d+\]$`)

// adopt moves the span of one file under construction to the end of another.
func (w *randomShard) adopt() {
	to, ok := pick(w, "file", w.open)
	if !ok {
		return
	}
	from, _ := pick(w, "scratch", w.open)
	want := eggs.Other
	switch {
	case w.version() < wire.LeaseVersion:
		want = eggs.Invalid
	case to == from || w.dirty[to] || w.dirty[from] || !oneSpan.Match(w.content[from]):
		want = eggs.Conflict
	}
	r := w.do(&wire.Verb{Verb: &wire.Verb_AdoptSpan{AdoptSpan: &wire.AdoptSpan{
		File: to, Cookie: w.cookie(to), Offset: w.size(to), Scratch: from, ScratchCookie: w.cookie(from),
	}}})
	if !w.expect("adopt", r, want) {
		return
	}
	w.content[to] = append(w.content[to], w.content[from]...)
	w.open = slices.DeleteFunc(w.open, func(x uint64) bool { return x == from })
}
