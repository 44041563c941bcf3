package fsck_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsck"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// twoDirs makes /a and /b, in different shards.
func (w *world) twoDirs() (a, b eggs.InodeID) {
	a = w.mkdir(eggs.Root, "a")
	memcluster.Apart(w, w.c, a)
	return a, w.mkdir(eggs.Root, "b")
}

// link makes a file with the same name in a and b, and returns its entry in b.
func (w *world) link(a, b eggs.InodeID, name string, size int) client.Entry {
	w.Helper()
	w.file(a, name, size)
	_, err := w.c.Link(w.ctx, a, name, b, name)
	w.must(err)
	e, err := w.c.Lookup(w.ctx, b, name)
	w.must(err)
	return e
}

// makeStub plants the first step of AddLink, and returns the stub.
func (w *world) makeStub(anchor eggs.InodeID) uint64 {
	w.Helper()
	w.step++
	r, err := w.c.Fenced().Do(w.ctx, &wire.ShardRequest{
		Shard: uint32(anchor.Shard()), Fence: &wire.Fence{Transaction: 1 << 40, Step: w.step},
		Verbs: []*wire.Verb{{Verb: &wire.Verb_MakeStub{MakeStub: &wire.MakeStub{Anchor: uint64(anchor)}}}},
	})
	w.must(err)
	w.must(r.Error.AsError())
	return r.Results[0].GetStub().GetId()
}

func (w *world) dropLink(e client.Entry) {
	w.Helper()
	_, err := w.c.Shard(w.ctx, e.Anchor.Shard(), &wire.Verb{Verb: &wire.Verb_DropLink{
		DropLink: &wire.DropLink{Stub: uint64(e.Target), Anchor: uint64(e.Anchor)},
	}})
	w.must(err)
}

func (w *world) wantExample(r *fsck.Report, what, end string) {
	w.Helper()
	var all []string
	for _, f := range r.Faults {
		if strings.Contains(f.What, what) {
			all = append(all, f.Examples...)
		}
	}
	if !slices.ContainsFunc(all, func(e string) bool { return strings.HasSuffix(e, end) }) {
		w.Errorf("no example of %q ends with %q: %q, among %q", what, end, all, faults(r))
	}
}

// TestHardLinks: links in every state are no fault, and no directories. Planted errors in the counts, and lost blocks,
// are reported with the names of the file.
func TestHardLinks(t *testing.T) {
	needs.Time(t)
	w := startWith(t, true)
	a, b := w.twoDirs()
	before := w.check(false)
	blocks := w.blockFiles()
	damaged := w.link(a, b, "damaged", 60_000)
	w.file(damaged.Anchor, eggs.AnchorName, 60_001)
	high, low, pending := w.link(a, b, "high", 10), w.link(a, b, "low", 10), w.link(a, b, "pending", 10)
	w.link(a, b, "removed", 10)
	w.must(w.c.Unlink(w.ctx, a, "removed", 0))
	w.must(w.c.Unlink(w.ctx, b, "removed", 0))
	r := w.check(false)
	if r.Found() > 0 || r.Directories != before.Directories || r.Anchors != 5 || r.Files != before.Files+6+2 {
		t.Fatalf("%+v %v; before %+v", r, faults(r), before)
	}

	stub := w.makeStub(high.Anchor)
	w.plant(a.Shard(), &wire.Verb{Verb: &wire.Verb_SettleStub{
		SettleStub: &wire.SettleStub{Stub: stub, Anchor: uint64(high.Anchor)},
	}})
	w.dropLink(low)
	stub = w.makeStub(pending.Anchor)
	w.plant(b.Shard(), &wire.Verb{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
		Dir: uint64(b), Name: "third", Target: stub, Anchor: uint64(pending.Anchor), Usage: &wire.Usage{Bytes: 10},
	}}})
	for _, f := range w.blockFiles() {
		if !slices.Contains(blocks, f) {
			w.must(os.Remove(f))
		}
	}
	r = w.check(false)
	w.wantExample(r, "counted and have no name", fmt.Sprint(high.Anchor, ": /a/high and /b/high"))
	w.wantExample(r, "not counted", ": /b/low")
	w.wantExample(r, "never ended", ": /b/third")
	w.wantExample(r, "", ": /a/damaged and /b/damaged")
	w.wantExample(r, "", ": an old version of /a/damaged and /b/damaged")
	if got := strings.Join(faults(r), ";"); strings.Contains(got, "without a name") {
		t.Errorf("a stub is reported as a lost file: %s", got)
	}
}
