package raftshard

import (
	"context"
	"fmt"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func leaseBlocksVerb(slots uint32) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_LeaseBlocks{LeaseBlocks: &wire.LeaseBlocks{Count: slots, D: 1, P: 2}}}
}

func addLeasedVerb(v *wire.AddLeasedSpan) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_AddLeasedSpan{AddLeasedSpan: v}}
}

func endBlockLeaseVerb(lease uint64, unsent uint32) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_EndBlockLease{EndBlockLease: &wire.EndBlockLease{Lease: lease, Unsent: unsent}}}
}

// leasedSpan returns a span of three copies with the proofs that disks would give.
func leasedSpan(key *auth.Key, lease uint64, certs []*wire.Certificate) *wire.AddLeasedSpan {
	v := &wire.AddLeasedSpan{Lease: lease, Span: &wire.InitiateSpan{
		Size: 4000, D: 1, P: 2, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{7, 7, 7}, StripeCrcs: []uint32{7},
	}}
	for _, c := range certs {
		cert := blockCert(c)
		cert.Size, cert.CRC = 4096, 7
		v.Proofs = append(v.Proofs, &wire.Proof{Disk: c.Disk, Block: c.Block, Mac: key.Blocks().WriteProof(cert)})
	}
	return v
}

type threeDisks struct{}

func (threeDisks) Choose(BlockChoice) ([]eggs.DiskID, error) { return []eggs.DiskID{1, 2, 3}, nil }
func (threeDisks) Retired(eggs.DiskID) bool                  { return false }

// leasingShard is a shard with one block lease.
type leasingShard struct {
	*bench
	t        *testing.T
	now      eggs.Time
	draining eggs.DiskID
	certs    []*wire.Certificate
}

func newLeasingShard(t *testing.T, slots uint32) *leasingShard {
	b := &leasingShard{bench: newBench(t), t: t}
	b.now = eggs.Time(b.g.machine.time.Load())
	b.s = New(Config{
		Shard: b.shard, Group: b.g, Machine: b.g.machine, Blocks: threeDisks{},
		Version: func() uint32 { return wire.MaxVersion }, Clock: func() eggs.Time { return b.now },
		Writable: func(d eggs.DiskID) bool { return d != b.draining },
	})
	b.certs = b.do(t, leaseBlocksVerb(slots)).Results[0].GetBlocksLeased().Certificates
	return b
}

func (b *leasingShard) slot(n int) *wire.AddLeasedSpan {
	return leasedSpan(b.s.key, b.certs[0].Block, b.certs[3*n:3*n+3])
}

// file returns the verbs that make a file of a leased span.
func (b *leasingShard) file(v *wire.AddLeasedSpan) []*wire.Verb {
	verbs := b.create(b.t, fmt.Sprint("file", b.sequence), nil)
	verbs[1] = addLeasedVerb(v)
	return verbs
}

// want sends a request, and checks its outcome and the invariants.
func (b *leasingShard) want(ctx context.Context, kind eggs.Kind, verbs ...*wire.Verb) {
	b.t.Helper()
	r, err := b.s.Do(ctx, b.request(verbs...))
	require.NoError(b.t, err)
	if eggs.Kind(r.Error.GetKind()) != kind {
		b.t.Fatalf("got %v, want %v", r.Error.AsError(), kind)
	}
	view := b.g.Local()
	defer view.Close()
	for _, f := range Check(view, b.shard) {
		b.t.Errorf("invariant %d: %s", f.Invariant, f.Text)
	}
}

func (b *leasingShard) due() *wire.TransientFiles {
	a, err := b.s.Query(b.t.Context(), &wire.ShardQuery{
		Shard: uint32(b.shard), Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{Due: true}},
	})
	require.NoError(b.t, err)
	return a.GetListTransient()
}

// condemn returns the erase certificates of all files that are due.
func (b *leasingShard) condemn() (erase []*wire.Certificate) {
	for _, f := range b.due().Files {
		r := b.do(b.t, &wire.Verb{Verb: &wire.Verb_CondemnSpan{CondemnSpan: &wire.CondemnSpan{File: f.Id}}})
		erase = append(erase, r.Results[0].GetSpanCondemned().Erase...)
	}
	return erase
}

// TestLeasedSlot: a slot becomes a span once, with valid proofs, and only while its disks accept blocks. The lease ends
// with its last slot.
func TestLeasedSlot(t *testing.T) {
	b, ctx := newLeasingShard(t, 2), t.Context()
	for kind, spoil := range map[eggs.Kind]func(*wire.AddLeasedSpan){
		eggs.Permission: func(v *wire.AddLeasedSpan) { v.Span.BlockCrcs[2]++ },
		eggs.Conflict:   func(v *wire.AddLeasedSpan) { v.Proofs[2] = b.slot(0).Proofs[2] },
		eggs.Invalid:    func(v *wire.AddLeasedSpan) { v.Span.D, v.Span.P = 2, 1 },
		eggs.Expired:    func(v *wire.AddLeasedSpan) { v.Lease++ },
	} {
		v := b.slot(1)
		spoil(v)
		b.want(ctx, kind, b.file(v)...)
	}
	b.draining = 2
	b.want(ctx, eggs.Expired, b.file(b.slot(1))...)
	b.draining = 0
	b.want(ctx, eggs.Other, b.file(b.slot(1))...)
	b.want(ctx, eggs.Expired, b.file(b.slot(1))...)
	b.want(ctx, eggs.Other, b.file(b.slot(0))...)
	b.now += 2 * BlockLeaseLife
	if due := b.due(); len(due.BlockLeases)+len(due.Files) > 0 {
		t.Errorf("left: %v", due)
	}
}

// TestLeasedBlocksAreKept: the blocks of a free slot may be written, so the mark stays below them, and they are not
// leaked.
func TestLeasedBlocksAreKept(t *testing.T) {
	b := newLeasingShard(t, 2)
	a, err := b.s.EraseLeaked(t.Context(), &wire.EraseLeaked{Disks: []uint64{1}, Blocks: []uint64{b.certs[3].Block}})
	if err != nil || len(a.Erase) > 0 {
		t.Errorf("a leased block is erased as leaked: %v, %v", a, err)
	}
	later := b.do(t, leaseBlocksVerb(1)).Results[0].GetBlocksLeased().Certificates
	b.want(t.Context(), eggs.Other, endBlockLeaseVerb(later[0].Block, 0))
	if erase := b.condemn(); len(erase) != 3 || erase[0].Mark != b.certs[0].Block {
		t.Errorf("the mark is not %x: %v", b.certs[0].Block, erase)
	}
}

type anyGuard struct{}

func (anyGuard) Allow(wire.Method, []byte) error { return nil }

// TestEndBlockLease: of three slots one is in a file, one may be written and one is called unsent. Only the lease's own
// session is believed, and only with the cluster key. The file's blocks are never erased.
func TestEndBlockLease(t *testing.T) {
	for who, erased := range map[string]int{"owner": 3, "key with a role": 6, "collector": 6} {
		t.Run(who, func(t *testing.T) {
			b, ctx := newLeasingShard(t, 3), t.Context()
			end := endBlockLeaseVerb(b.certs[0].Block, 0b100)
			b.want(ctx, eggs.Other, b.file(b.slot(0))...)
			switch who {
			case "key with a role":
				ctx = wire.WithGuard(ctx, anyGuard{})
			case "collector":
				b.session, b.sequence, b.ids = 0, 0, nil
				r := b.do(t, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{Client: 1}}})
				b.session = r.Results[0].GetSessionOpened().Session
				b.want(ctx, eggs.Conflict, end)
				early := b.due().BlockLeases
				b.now += 2 * BlockLeaseLife
				if late := b.due().BlockLeases; len(early) != 0 || len(late) != 1 {
					t.Errorf("expired leases before the deadline: %x, after it: %x", early, late)
				}
			}
			b.want(ctx, eggs.Other, end)
			b.want(ctx, eggs.Other, end)
			b.want(ctx, eggs.Expired, b.file(b.slot(1))...)
			if erase := b.condemn(); len(erase) != erased || erase[0].Block != b.certs[3].Block {
				t.Errorf("want %d blocks from %x on erased: %v", erased, b.certs[3].Block, erase)
			}
		})
	}
}

// countingMachine counts the store operations of its entries.
type countingMachine struct {
	*Machine
	statestore.Tx
	reads, misses, writes int
}

func (m *countingMachine) Apply(tx statestore.Tx, e statestore.Entry) any {
	m.Tx = tx
	return m.Machine.Apply(m, e)
}

func (m *countingMachine) Get(k []byte) ([]byte, bool) {
	v, ok := m.Tx.Get(k)
	if m.reads++; !ok {
		m.misses++
	}
	return v, ok
}

func (m *countingMachine) Set(k, v []byte) { m.writes++; m.Tx.Set(k, v) }
func (m *countingMachine) Delete(k []byte) { m.writes++; m.Tx.Delete(k) }

// TestStoreOperationsPerFile pins what every replica pays for a file of one span with three blocks. The only missing
// key that it reads is the name.
func TestStoreOperationsPerFile(t *testing.T) {
	b := newLeasingShard(t, 3)
	m := &countingMachine{Machine: b.g.machine}
	b.g.mem.Reopen(m)
	count := func(what, want string, write func(n int)) {
		write(0)
		m.reads, m.misses, m.writes = 0, 0, 0
		write(1)
		if got := fmt.Sprintf("%d reads, %d of missing keys, %d writes", m.reads, m.misses, m.writes); got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	count("leased", "8 reads, 1 of missing keys, 13 writes", func(n int) { b.do(t, b.file(b.slot(n))...) })
	count("two commits", "13 reads, 1 of missing keys, 20 writes", func(int) {
		verbs, span := b.file(nil), b.slot(0).Span
		r := b.do(t, verbs[0], &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: span}})
		file, link := r.Results[0].GetConstructed(), verbs[2].GetLinkFile()
		link.File, link.Cookie = file.Id, file.Cookie
		b.do(t, &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: &wire.CertifySpan{
			File: file.Id, Cookie: file.Cookie,
			Proofs: leasedSpan(b.s.key, 0, r.Results[1].GetSpanInitiated().Certificates).Proofs,
		}}}, verbs[2])
	})
}
