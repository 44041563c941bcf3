package raftshard

import (
	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// version returns the protocol of the entries. It rises once and never falls, also when the
// clock goes back.
func (w *randomShard) version() uint32 {
	if w.clock > scriptT0+1e9 {
		w.risen = true
	}
	if w.risen {
		return wire.MaxVersion
	}
	return wire.NarrowSpanVersion - 1
}

// widen gives one of the narrow spans all its blocks, if its file is linked.
func (w *randomShard) widen() {
	all := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListNarrow{ListNarrow: &wire.ListNarrow{}}}).GetListNarrow()
	i, ok := pick(w, "narrow", all.GetFiles())
	if !ok {
		return
	}
	at := uint64(0)
	for n, f := range all.Files {
		if f == i {
			at = all.Offsets[n]
		}
	}
	linked := false
	for _, f := range w.linked {
		linked = linked || f == i
	}
	if !linked {
		return
	}
	s := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_GetSpans{
		GetSpans: &wire.GetSpans{File: i, Offset: at, Length: 1},
	}}).GetGetSpans().Spans[0]
	r := w.do(w.newFile(), &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
		Size: s.Size, Crc: s.Crc, D: s.WantD, P: s.WantP, Stripes: 1, CellSize: 4096, StripeCrcs: []uint32{1},
		BlockCrcs: make([]uint32, s.WantD+s.WantP),
	}}})
	if eggs.Kind(r.Error.GetKind()) == eggs.NoSpace || !w.expect("begin to widen", r, eggs.Other) {
		return
	}
	scratch := r.Results[0].GetConstructed().Id
	certify := &wire.CertifySpan{File: scratch, Cookie: w.cookie(scratch)}
	for _, c := range r.Results[1].GetSpanInitiated().Certificates {
		certify.Proofs = append(certify.Proofs, &wire.Proof{
			Disk: c.Disk, Block: c.Block, Mac: w.key.Blocks().WriteProof(blockCert(c)),
		})
	}
	v := &wire.WidenSpan{File: i, Offset: at, Scratch: scratch, Cookie: w.cookie(scratch)}
	for _, b := range s.Locations[0].Blocks {
		v.Old = append(v.Old, b.Id)
	}
	want := eggs.Other
	if rapid.IntRange(0, 4).Draw(w.t, "another block") == 0 {
		v.Old[0]++
		want = eggs.Conflict
	}
	w.expect("widen", w.do(&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: certify}},
		&wire.Verb{Verb: &wire.Verb_WidenSpan{WidenSpan: v}}), want)
}
