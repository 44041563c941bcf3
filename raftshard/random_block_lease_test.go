package raftshard

import (
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// leasedSlot is a free slot of a block lease.
type leasedSlot struct {
	lease, session uint64
	certs          []*wire.Certificate
}

func (w *randomShard) leaseBlocks() {
	r := w.do(leaseBlocksVerb(uint32(rapid.IntRange(1, 3).Draw(w.t, "slots"))))
	if w.version() < wire.SmallFilesVersion {
		w.expect("lease blocks", r, eggs.Invalid)
	} else if eggs.Kind(r.Error.GetKind()) != eggs.NoSpace && w.expect("lease blocks", r, eggs.Other) {
		all := r.Results[0].GetBlocksLeased().Certificates
		for certs := range slices.Chunk(all, 3) {
			w.slots = append(w.slots, leasedSlot{all[0].Block, w.session, certs})
		}
	}
}

func (w *randomShard) addLeasedSpan() {
	id, ok := pick(w, "file", w.open)
	s, some := pick(w, "slot", w.slots)
	if !ok || !some {
		return
	}
	v := leasedSpan(w.key, s.lease, s.certs)
	v.Span.File, v.Span.Cookie, v.Span.Offset, v.Span.Crc = id, w.cookie(id), w.size(id), uint32(w.seq)
	want := eggs.Other
	switch {
	case w.dirty[id]:
		want = eggs.Conflict
	case slices.ContainsFunc(s.certs, func(c *wire.Certificate) bool { return w.Retired(eggs.DiskID(c.Disk)) }):
		want = eggs.Expired
	}
	if w.expect("add leased span", w.do(addLeasedVerb(v)), want) {
		w.content[id] = fmt.Appendf(w.content[id], "[%d]", v.Span.Crc)
		w.slots = slices.DeleteFunc(w.slots, func(x leasedSlot) bool { return x.certs[0] == s.certs[0] })
	}
}

// endBlockLease ends a lease.
func (w *randomShard) endBlockLease() {
	s, ok := pick(w, "slot", w.slots)
	if !ok {
		return
	}
	r := w.do(endBlockLeaseVerb(s.lease, uint32(rapid.IntRange(0, 7).Draw(w.t, "unsent"))))
	if s.session != w.session && eggs.Kind(r.Error.GetKind()) == eggs.Conflict {
		return // the clock had gone back, so the group's time has advanced less than it
	}
	w.expect("end block lease", r, eggs.Other)
	w.slots = slices.DeleteFunc(w.slots, func(x leasedSlot) bool { return x.lease == s.lease })
}
