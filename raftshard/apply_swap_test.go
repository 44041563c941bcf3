package raftshard

import (
	"errors"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// freeDisks chooses the lowest disks from 7 on that the span does not have yet.
type freeDisks struct{ sameDisks }

func (freeDisks) Choose(c BlockChoice) (disks []eggs.DiskID, _ error) {
	for d := eggs.DiskID(7); len(disks) < c.Parity.Blocks(); d++ {
		if !slices.Contains(c.Apart, d) {
			disks = append(disks, d)
		}
	}
	return disks, nil
}

// TestSwapChecksLabels: blocks whose label names another span are not swapped in.
func TestSwapChecksLabels(t *testing.T) {
	b := newBench(t)
	b.s.blocks, b.s.version = freeDisks{}, func() uint32 { return wire.MaxVersion }
	file := b.id(t)
	cookie := b.spanOfBlocks(t, file, true)
	b.do(t, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: file, Cookie: cookie, Dir: uint64(eggs.Root), Name: "f",
	}}})
	origin := uint64(eggs.MakeBlockID(b.shard, 1))
	initiate := func(v *wire.InitiateSpan) (*wire.Constructed, []*wire.Certificate) {
		v.Stripes, v.CellSize, v.StripeCrcs = 1, eggs.CellAlign, []uint32{1}
		construct := &wire.Construct{Name: "repair of " + eggs.InodeID(file).String()}
		r := b.do(t, &wire.Verb{Verb: &wire.Verb_Construct{Construct: construct}},
			&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: v}})
		return r.Results[0].GetConstructed(), r.Results[1].GetSpanInitiated().Certificates
	}
	wrong := &wire.InitiateSpan{Size: eggs.CellAlign, D: 1, BlockCrcs: []uint32{1}, Apart: []uint64{7}}
	wrong.Labels = mirrorLabels(origin + 1<<8)[1:]
	scratch, certs := initiate(wrong)
	proof := &wire.Proof{Disk: certs[0].Disk, Block: certs[0].Block, Mac: b.s.key.Blocks().WriteProof(blockCert(certs[0]))}
	reply, err := b.s.Do(t.Context(), b.request(
		&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: &wire.CertifySpan{
			File: scratch.Id, Cookie: scratch.Cookie, Proofs: []*wire.Proof{proof},
		}}},
		&wire.Verb{Verb: &wire.Verb_SwapSpan{SwapSpan: &wire.SwapSpan{
			File: file, Scratch: scratch.Id, Cookie: scratch.Cookie, Positions: []uint32{1}, Old: []uint64{origin + 1<<8},
		}}}))
	if require.NoError(t, err); !errors.Is(reply.Error.AsError(), eggs.Invalid) {
		t.Errorf("a swap with the label of another span: %v", reply)
	}
}
