package fsck_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// TestRestoreOfHalfRemovedLinks: a backup reads the shards at slightly different moments, so it may have the name of a
// link whose stub is frozen, or a counted stub whose link is forgotten. The restored cluster has neither.
func TestRestoreOfHalfRemovedLinks(t *testing.T) {
	needs.Time(t)
	w := start(t)
	a, b := w.twoDirs()
	w.link(a, b, "intact", 10)
	w.dropLink(w.link(a, b, "frozen", 60_000))
	leaked := w.link(a, b, "leaked", 10)
	w.plant(a.Shard(), &wire.Verb{Verb: &wire.Verb_SettleStub{
		SettleStub: &wire.SettleStub{Stub: w.makeStub(leaked.Anchor), Anchor: uint64(leaked.Anchor)},
	}})
	w.restored(w.backup())
	for _, x := range []struct {
		dir   eggs.InodeID
		name  string
		links int
		size  int64
	}{{b, "intact", 2, 10}, {a, "frozen", 1, 60_000}, {b, "frozen", 0, 60_000}, {b, "leaked", 2, 10}} {
		e, err := w.c.Lookup(w.ctx, x.dir, x.name)
		if w.must(err); e.Attr.Size != x.size || (e.Anchor == 0) != (x.links == 0) || x.links > 0 && int(e.Attr.Links) != x.links {
			t.Errorf("%+v: got %+v", x, e.Attr)
		}
	}
	w.must(w.c.Unlink(w.ctx, b, "frozen", 0))
	if r := w.check(false); r.Found() > 0 {
		t.Errorf("%v", faults(r))
	}
}
