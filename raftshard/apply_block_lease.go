package raftshard

import (
	"encoding/binary"
	"iter"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// BlockLeaseLife is how long a block lease lasts before the collector may end it, in nanoseconds of the group's time.
// It is several times as long as clients use one. Until then it holds the shard's mark down.
const BlockLeaseLife eggs.Time = 120 * 1e9

// endedLeaseSize is the nominal size of the span and the blocks of an ended lease; an erase ignores it. It is above the
// size up to which collectors take a file for an inline one, and batch its removal with that of others.
const endedLeaseSize = 64 << 10

// blockLease has block ids and disks for spans that are not known yet. It is stored as
//
//	session(8) deadline(8) first(8) free(4) d(1) p(1), and the disk(8) of each block of each slot
type blockLease struct {
	session  uint64
	deadline eggs.Time
	first    uint64 // the counter of its first block; the others follow
	free     uint32 // a bit for each slot that is in no span
	d, p     uint8
	disks    []byte
}

const blockLeaseHeader = 30

func (l *blockLease) encode() []byte {
	b := make([]byte, 0, blockLeaseHeader+len(l.disks))
	b = binary.BigEndian.AppendUint64(b, l.session)
	b = binary.BigEndian.AppendUint64(b, uint64(l.deadline))
	b = binary.BigEndian.AppendUint64(b, l.first)
	b = binary.BigEndian.AppendUint32(b, l.free)
	return append(append(b, l.d, l.p), l.disks...)
}

// decodeBlockLease returns nil if v is not a lease with a free slot. The result refers to v.
func decodeBlockLease(v []byte) *blockLease {
	if len(v) < blockLeaseHeader {
		return nil
	}
	l := &blockLease{
		session: u64(v), deadline: eggs.Time(u64(v[8:])), first: u64(v[16:]), free: binary.BigEndian.Uint32(v[24:]),
		d: v[28], p: v[29], disks: v[blockLeaseHeader:],
	}
	if l.d == 0 || l.free == 0 || l.free>>(len(l.disks)/8/l.width()) != 0 {
		return nil
	}
	return l
}

func (l *blockLease) width() int { return int(l.d) + int(l.p) }

// id returns the lease's id, which is that of its first block.
func (l *blockLease) id(shard eggs.ShardID) uint64 { return uint64(eggs.MakeBlockID(shard, l.first)) }

// freeSlots yields the numbers of the slots that are in no span.
func (l *blockLease) freeSlots() iter.Seq[int] {
	return func(yield func(int) bool) {
		for slot := range wire.MaxLeaseSlots {
			if l.free>>slot&1 != 0 && !yield(slot) {
				return
			}
		}
	}
}

// blocks returns the blocks of a slot, without checksums.
func (l *blockLease) blocks(shard eggs.ShardID, slot int) []*wire.Block {
	blocks := make([]*wire.Block, l.width())
	for i := range blocks {
		n := slot*l.width() + i
		blocks[i] = &wire.Block{Disk: u64(l.disks[8*n:]), Id: uint64(eggs.MakeBlockID(shard, l.first+uint64(n)))}
	}
	return blocks
}

// freeSlotAt returns the free slot that begins with a block, or -1.
func (l *blockLease) freeSlotAt(shard eggs.ShardID, block uint64) int {
	for slot := range l.freeSlots() {
		if uint64(eggs.MakeBlockID(shard, l.first+uint64(slot*l.width()))) == block {
			return slot
		}
	}
	return -1
}

// blockLease returns a stored lease, or nil. A confined request knows only those of its session.
func (a *apply) blockLease(id uint64) *blockLease {
	v, _ := a.tx.Get(key1(tableBlockLease, id))
	if l := decodeBlockLease(v); l != nil && (a.confinedTo() == 0 || l.session == a.req.Session) {
		return l
	}
	return nil
}

// checkLeaseBlocks refuses leases that are invalid in any state.
func checkLeaseBlocks(v *wire.LeaseBlocks) error {
	switch {
	case v.D == 0 || v.D > eggs.MaxParity || v.P > eggs.MaxParity:
		return fail(eggs.Invalid, 0, "", "parity")
	case v.Count == 0 || v.Count > wire.MaxLeaseSlots || v.Count*(v.D+v.P) > wire.MaxLeaseBlocks:
		return fail(eggs.Invalid, 0, "", "number of slots")
	case v.Class > 255 || len(v.Blacklist) > maxBlacklist || v.BlockSize > wire.MaxOpenBlock:
		return fail(eggs.Invalid, 0, "", "class, blacklist or block size")
	}
	return nil
}

// leaseBlocks gives each chosen disk a block id, and returns open certificates. signReply makes their MACs.
func (a *apply) leaseBlocks(v *wire.LeaseBlocks) (*wire.Result, error) {
	choice := a.choice()
	if err := checkLeaseBlocks(v); err != nil {
		return nil, err
	}
	if err := choice.Error.AsError(); err != nil {
		return nil, &eggs.Error{Kind: eggs.KindOf(err), Err: err}
	}
	l := &blockLease{
		session: a.req.Session, deadline: a.now + BlockLeaseLife, first: a.state.block,
		free: uint32(uint64(1)<<v.Count - 1), d: uint8(v.D), p: uint8(v.P),
	}
	good := len(choice.Disks) == int(v.Count)*l.width()
	for disks := range slices.Chunk(choice.Disks, l.width()) {
		good = good && goodChoice(disks, l.width())
	}
	if !good {
		return nil, fail(eggs.Unavailable, 0, "", "no disks were chosen; ask again")
	}
	a.recordNodes()
	r := &wire.BlocksLeased{}
	for _, disk := range choice.Disks {
		l.disks = binary.BigEndian.AppendUint64(l.disks, disk)
		r.Certificates = append(r.Certificates, &wire.Certificate{Disk: disk, Block: uint64(a.nextBlock()), Open: true})
	}
	a.tx.Set(key1(tableBlockLease, l.id(a.m.shard)), l.encode())
	return &wire.Result{Result: &wire.Result_BlocksLeased{BlocksLeased: r}}, nil
}

// addLeasedSpan moves the blocks of a slot into a CLEAN span. The leader has checked the proofs' MACs. The lease's
// deadline does not matter: no block of it is erased as long as it is stored.
func (a *apply) addLeasedSpan(v *wire.AddLeasedSpan) (*wire.Result, error) {
	choice, in := a.choice(), v.Span
	if in == nil || len(v.Proofs) == 0 {
		return nil, fail(eggs.Invalid, 0, "", "the span or its proofs are missing")
	}
	id, t, err := a.writing(in.File)
	if err != nil {
		return nil, err
	}
	if err := checkSpan(id, in); err != nil {
		return nil, err
	}
	if err := atEnd(id, t, in.Offset, in.Size); err != nil {
		return nil, err
	}
	l := a.blockLease(v.Lease)
	if l == nil {
		return nil, fail(eggs.Expired, id, "", "the block lease has ended")
	}
	slot := l.freeSlotAt(a.m.shard, v.Proofs[0].GetBlock())
	if slot < 0 {
		return nil, fail(eggs.Expired, id, "", "the blocks are not a free slot of the lease")
	}
	if in.D != uint32(l.d) || in.P != uint32(l.p) {
		return nil, fail(eggs.Invalid, id, "", "the lease is for another parity")
	}
	blocks := l.blocks(a.m.shard, slot)
	if err := proves(id, blocks, v.Proofs); err != nil {
		return nil, err
	}
	if a.listed(a.entry.Unproven) {
		return nil, fail(eggs.Permission, id, "", "wrong proof")
	}
	if err := choice.Error.AsError(); err != nil {
		return nil, &eggs.Error{Inode: id, Kind: eggs.KindOf(err), Err: err}
	}
	if l.free &^= 1 << slot; l.free == 0 {
		a.tx.Delete(key1(tableBlockLease, v.Lease))
	} else {
		a.tx.Set(key1(tableBlockLease, v.Lease), l.encode())
	}
	s := newSpan(in, blocks)
	s.SpanRecord.Deliberate = choice.Deliberate
	a.appendSpan(id, t, s)
	a.certified(t, s)
	return nil, nil
}

// endBlockLease removes a lease. The slots that may have been written become the locations of one CONDEMNED span in a
// scratch file, which the collector destroys as any other.
func (a *apply) endBlockLease(v *wire.EndBlockLease) (*wire.Result, error) {
	l := a.blockLease(v.Lease)
	switch {
	case l == nil:
		return nil, nil
	case l.session != a.req.Session && l.deadline > a.now:
		return nil, fail(eggs.Conflict, 0, "", "the block lease is another session's")
	case l.session == a.req.Session && !a.listed(a.entry.Denied):
		l.free &^= v.Unsent
	}
	s := &span{SpanRecord: &SpanRecord{Size: endedLeaseSize}}
	for slot := range l.freeSlots() {
		s.locations = append(s.locations, &wire.Location{
			D: uint32(l.d), P: uint32(l.p), Stripes: 1, CellSize: endedLeaseSize, StripeCrcs: []uint32{0},
			Blocks: l.blocks(a.m.shard, slot),
		})
	}
	a.tx.Delete(key1(tableBlockLease, v.Lease))
	if len(s.locations) > 0 {
		now := int64(a.now)
		id := a.nextID(eggs.KindFile)
		r := &TransientRecord{File: &FileRecord{Ctime: now, Mtime: now, Atime: now}, Deadline: now}
		r.File.Volume = a.confinedTo()
		a.appendSpan(id, r, s)
		r.State = uint32(wire.SpanState_CONDEMNED)
		a.transient.add(id, r)
	}
	return nil, nil
}

// expiredBlockLeases lists leases whose deadline is not after due.
func expiredBlockLeases(r statestore.Reader, due eggs.Time, limit int) (ids []uint64) {
	r.Scan([]byte{tableBlockLease}, []byte{tableBlockLease + 1}, false, func(k, v []byte) bool {
		l := decodeBlockLease(v)
		if l != nil && l.deadline <= due {
			ids = append(ids, u64(k[1:]))
		}
		return len(ids) < limit
	})
	return ids
}
