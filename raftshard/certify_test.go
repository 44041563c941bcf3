package raftshard

import (
	"context"
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// laggingGroup is a group whose new leader has not applied yet what the last one answered.
type laggingGroup struct {
	*soloGroup
	old    statestore.View // what is applied here; nil: all
	silent bool            // no majority answers
}

// oldView is a View that its user does not close.
type oldView struct{ statestore.View }

func (oldView) Close() {}

func (g *laggingGroup) Local() statestore.View {
	if g.old != nil {
		return oldView{g.old}
	}
	return g.soloGroup.Local()
}

func (g *laggingGroup) Read(ctx context.Context) (statestore.View, error) {
	if g.silent {
		return nil, eggs.E("raftgroup.Read", eggs.Unavailable, "no majority")
	}
	return g.soloGroup.Read(ctx)
}

type sameDisks struct{}

func (sameDisks) Choose(BlockChoice) ([]eggs.DiskID, error) { return []eggs.DiskID{7}, nil }
func (sameDisks) Retired(eggs.DiskID) bool                  { return false }

// TestCertifyAtNewLeader: a span was started, and started again with other blocks. A new leader that has applied only
// the first start must certify the new blocks. If it can't read the newest state it must fail, and not refuse the
// proofs. Guard: preparation.written asks a majority when this replica's state does not confirm the proofs.
func TestCertifyAtNewLeader(t *testing.T) {
	b := newBench(t)
	g := &laggingGroup{soloGroup: b.g}
	b.s = New(Config{Shard: b.shard, Group: g, Machine: b.g.machine, Blocks: sameDisks{}})
	id := b.id(t)
	made := b.do(t, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Id: id}}})
	cookie := made.Results[0].GetConstructed().Cookie
	begin := &wire.InitiateSpan{
		File: id, Cookie: cookie, Size: 100, D: 1, Stripes: 1, CellSize: eggs.CellAlign,
		BlockCrcs: []uint32{1}, StripeCrcs: []uint32{1},
	}
	b.do(t, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: begin}})
	first := b.g.mem.View()
	defer first.Close()
	begin.Replace = true
	r := b.do(t, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: begin}})
	cert := r.Results[0].GetSpanInitiated().Certificates[0]
	certify := b.request(&wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: &wire.CertifySpan{
		File: id, Cookie: cookie, Proofs: []*wire.Proof{{
			Disk: cert.Disk, Block: cert.Block, Mac: b.s.key.Blocks().WriteProof(blockCert(cert)),
		}},
	}}})
	g.old, g.silent = first, true
	if r, err := b.s.Do(context.Background(), certify); !errors.Is(err, eggs.Unavailable) {
		t.Fatalf("without a majority: %v, %v", r, err)
	}
	g.silent = false
	if r, err := b.s.Do(context.Background(), certify); err != nil || r.Error != nil {
		t.Fatal(err, r.GetError().AsError())
	}
}
