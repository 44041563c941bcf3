package raftshard

import (
	"context"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// The parts of a survey, as wire.SurveyGroup has them.
const (
	SurveyFaults = 1
	SurveyTree   = 2
	SurveyBlocks = 4
)

// Unjudged is the invariant of the fault with which SurveyBlocks reports that it could not read all spans. It is the
// one about blocks in no span: a block that seems to be in none may then be in an unreadable one.
const Unjudged = 24

// surveyPiece is about how many items one message of a survey has: some 100 KiB.
const surveyPiece = 4000

// Survey is SurveyWith for a small shard, or for parts that sort nothing. It fails only when emit does.
func Survey(r statestore.Reader, q *wire.SurveyGroup, emit func(*wire.Survey) error) error {
	return SurveyWith(context.Background(), r, q, nil, emit)
}

// SurveyWith emits what a shard's records say of other shards and of disks, and what CheckWith finds, from one view of
// the state. SurveyFaults and SurveyTree sort in temp, so its memory does not grow with the shard.
func SurveyWith(
	ctx context.Context, r statestore.Reader, q *wire.SurveyGroup, temp *spill.Dir, emit func(*wire.Survey) error,
) error {
	shard, parts := eggs.ShardID(q.Group), q.Parts
	s := &surveyor{ctx: ctx, r: r, shard: shard, temp: temp, emit: emit, out: &wire.Survey{}, owned: temp.Sorter()}
	defer s.owned.Close()
	if parts&SurveyFaults != 0 {
		s.out.Faults, s.err = CheckWith(ctx, r, shard, temp)
	}
	if parts&SurveyTree != 0 {
		s.out.Epoch, s.out.PinnedEpochs = Epochs(r)
		s.directories()
		s.links()
		s.files()
		s.endedLinks()
	}
	if parts&SurveyBlocks != 0 {
		s.blocks()
		s.leasedBlocks()
		s.deferredBlocks()
	}
	if len(q.Find) > 0 {
		s.names(q.Find)
	}
	s.flush()
	return s.err
}

type surveyor struct {
	ctx   context.Context
	r     statestore.Reader
	shard eggs.ShardID
	temp  *spill.Dir
	emit  func(*wire.Survey) error
	out   *wire.Survey
	n     int
	err   error
	owned *spill.Sorter // files that an edge of this shard owns

	hasVolumes bool                         // one of the directories is in a volume
	last       struct{ dir, volume uint64 } // see dirVolume
}

// scan calls f for each record of a table, until emit fails. Check reports records that can't be read.
func (s *surveyor) scan(table byte, f func(k, v []byte)) {
	if s.err != nil {
		return
	}
	for t := openTable(s.ctx, s.r, table); t.Key != nil && s.err == nil; t.Next() {
		f(t.Key, t.Value)
	}
}

// add counts n more items in the message, and sends it when it is full.
func (s *surveyor) add(n int) {
	if s.n += n; s.n >= surveyPiece {
		s.flush()
	}
}

func (s *surveyor) flush() {
	if s.err == nil {
		s.err = interrupted(s.ctx, s.temp)
	}
	if s.err == nil {
		s.err = s.emit(s.out)
	}
	s.out, s.n = &wire.Survey{}, 0
}

func (s *surveyor) directories() {
	s.scan(tableDirectory, func(k, v []byte) {
		var d DirectoryRecord
		if eggs.InodeID(u64(k[1:])).IsAnchor() {
			s.out.Anchors++
		} else if d.UnmarshalVT(v) == nil {
			s.out.Dirs = append(s.out.Dirs, u64(k[1:]))
			s.out.Owners = append(s.out.Owners, d.Owner)
			if d.Volume != 0 {
				s.hasVolumes = true
				s.out.VolumeDirs, s.out.Volumes = append(s.out.VolumeDirs, u64(k[1:])), append(s.out.Volumes, d.Volume)
			}
			sum := uint64(d.LastTime)
			if d.Changed == 0 && sum == 0 {
				sum = usageSum(total(&d))
			}
			s.out.DirSums = append(s.out.DirSums, sum)
			s.add(1)
		}
	})
	s.scan(tableUnforgotten, func(k, _ []byte) {
		s.out.Unforgotten = append(s.out.Unforgotten, u64(k[1:]))
		s.add(1)
	})
}

// links reports the edges whose targets other shards have to check, and remembers the others.
func (s *surveyor) links() {
	s.scan(tableEdge, func(k, v []byte) {
		var e EdgeRecord
		if e.UnmarshalVT(v) != nil {
			return
		}
		kind := byte(wire.LinkCurrent)
		if e.Locked != 0 {
			kind = wire.LinkLocked
		}
		s.link(u64(k[1:]), e.Target, kind, s.linkSum(u64(k[1:]), e.Target))
		if e.Anchor != 0 {
			s.hardLink(&wire.SurveyLink{Kind: wire.SurveyLink_EDGE, Stub: e.Target, Anchor: e.Anchor, Dir: u64(k[1:])})
		}
	})
	s.scan(tableSnapshot, func(k, v []byte) {
		var e SnapshotRecord
		if e.UnmarshalVT(v) != nil {
			return
		}
		if eggs.InodeID(e.Target).IsDir() {
			s.link(u64(k[1:]), e.Target, wire.LinkPast, u64(k[len(k)-8:]))
		} else if e.Owned {
			s.link(u64(k[1:]), e.Target, wire.LinkPast, 0)
		}
	})
}

func (s *surveyor) link(dir, target uint64, kind byte, sum uint64) {
	id := eggs.InodeID(target)
	if !id.IsDir() && id.Shard() == s.shard && kind != wire.LinkLocked {
		s.owned.Add(spill.Record{target})
		return
	}
	s.out.LinkDirs = append(s.out.LinkDirs, dir)
	s.out.LinkTargets = append(s.out.LinkTargets, target)
	s.out.LinkKinds = append(s.out.LinkKinds, kind)
	s.out.LinkSums = append(s.out.LinkSums, sum)
	s.out.LinkVolumes = setLast(s.out.LinkVolumes, len(s.out.LinkDirs), s.dirVolume(dir))
	s.add(1)
}

func (s *surveyor) hardLink(l *wire.SurveyLink) {
	s.out.HardLinks = append(s.out.HardLinks, l)
	s.add(1)
}

// stub reports a stub that is not frozen.
func (s *surveyor) stub(id uint64, rec *StubRecord) {
	kind := wire.SurveyLink_STUB
	if rec.Orphaned {
		kind = wire.SurveyLink_ORPHANED_STUB
	} else if rec.Pending {
		kind = wire.SurveyLink_PENDING_STUB
	}
	s.hardLink(&wire.SurveyLink{Kind: kind, Stub: id, Anchor: rec.Anchor})
}

func (s *surveyor) endedLinks() {
	s.scan(tableEndedLink, func(k, v []byte) {
		var e EndedLinkRecord
		if e.UnmarshalVT(v) == nil {
			s.hardLink(&wire.SurveyLink{Kind: wire.SurveyLink_ENDED, Stub: u64(k[1:]), Anchor: e.Anchor, Dir: e.Dir})
		}
	})
}

// files reports stubs, and the linked files that should have an owning edge and have none here. It merges two lists
// that are in the order of the ids.
func (s *surveyor) files() {
	defer s.owned.Close()
	owned := s.owned.Sorted()
	s.scan(tableFile, func(k, v []byte) {
		id := u64(k[1:])
		for owned.Valid && owned.Record[0] < id {
			owned.Next()
		}
		var f FileRecord
		if f.UnmarshalVT(v) != nil {
			f.Reset()
		}
		if f.isStub() {
			s.stub(id, f.Stub)
		} else {
			s.out.Files++
		}
		if !owned.At(id) && !f.Nameless && !f.Stub.GetOrphaned() {
			s.out.Loose = append(s.out.Loose, id)
			s.out.LooseVolumes = setLast(s.out.LooseVolumes, len(s.out.Loose), f.Volume)
			s.add(1)
		}
	})
}

// names reports the names of some inodes in this shard's directories: the current ones, and snapshot edges that own the
// inode. The names of an anchor are its links. It also reports the files that share their spans.
func (s *surveyor) names(find []uint64) {
	wanted := make(map[uint64]bool, len(find))
	for _, id := range find {
		wanted[id] = true
	}
	add := func(target, dir uint64, name []byte, past bool) {
		if target != 0 && wanted[target] {
			n := &wire.SurveyName{Target: target, Dir: dir, Name: string(name), Past: past}
			s.out.Names = append(s.out.Names, n)
			s.add(1)
		}
	}
	for _, id := range find {
		if t, _ := load[TransientRecord](s.r, key1(tableTransient, id)); t.GetCovered() && t.Name != "" {
			s.out.Names = append(s.out.Names, &wire.SurveyName{Target: id, Dir: t.Dir, Name: t.Name, Unpublished: true})
			s.add(1)
		}
	}
	s.scan(tableExtent, func(k, v []byte) {
		if x, ok := decodeExtent(k, v); ok && wanted[uint64(x.holder)] {
			s.out.Holders, s.out.Sharers = append(s.out.Holders, uint64(x.holder)), append(s.out.Sharers, u64(k[1:]))
			s.add(1)
		}
	})
	s.scan(tableEdge, func(k, v []byte) {
		var e EdgeRecord
		if e.UnmarshalVT(v) == nil {
			dir, _, name := splitNameKey(k)
			add(e.Target, uint64(dir), name, false)
			add(e.Anchor, uint64(dir), name, false)
		}
	})
	s.scan(tableSnapshot, func(k, v []byte) {
		var e SnapshotRecord
		if e.UnmarshalVT(v) == nil && e.Owned {
			dir, _, name, _ := splitSnapshotKey(k)
			add(e.Target, uint64(dir), name, true)
			add(e.Anchor, uint64(dir), name, true)
		}
	})
}

func (s *surveyor) blocks() {
	if s.err != nil {
		return
	}
	st := readState(s.r)
	s.out.NextBlock = uint64(eggs.MakeBlockID(s.shard, st.block))
	var counted, unread uint64 // blocks, spans
	var last struct {
		file, offset uint64
		unfinished   bool
	}
	transient := openTable(s.ctx, s.r, tableTransient)
	s.scan(tableSpan, func(k, v []byte) {
		rec := &SpanRecord{}
		err := rec.UnmarshalVT(v)
		span, ok := decodeSpan(rec)
		if err != nil || !ok {
			unread++
			return
		}
		if len(span.locations) == 0 {
			return
		}
		file, offset := u64(k[1:]), u64(k[9:])
		if last.file != file {
			last.file, last.unfinished = file, false
			for _, v := range transient.of(file) {
				if t := (&TransientRecord{}); t.UnmarshalVT(v) == nil {
					last.offset = t.File.GetLast()
					last.unfinished = wire.SpanState(t.State) != wire.SpanState_CLEAN
				}
			}
		}
		for _, l := range span.locations {
			out := &wire.SurveySpan{
				File: file, Offset: offset, D: l.D, BlockSize: blockSize(l), Origin: rec.Origin,
				Unfinished: last.unfinished && last.offset == offset,
				Disks:      make([]uint64, len(l.Blocks)), Blocks: make([]uint64, len(l.Blocks)),
			}
			for i, b := range l.Blocks {
				out.Disks[i], out.Blocks[i] = b.Disk, b.Id
			}
			s.out.Spans = append(s.out.Spans, out)
			counted += uint64(len(l.Blocks))
			s.add(2 + len(l.Blocks))
		}
	})
	if unread > 0 || counted != st.blocks {
		s.out.Faults = append(s.out.Faults, &wire.Fault{Invariant: Unjudged, Text: fmt.Sprintf(
			"the records of %d spans can't be read; the others have %d of %d blocks", unread, counted, st.blocks)})
	}
}

func readState(r statestore.Reader) (st state) {
	if v, ok := r.Get([]byte{tableState}); ok {
		st.decode(v)
	}
	return st
}

// leasedBlocks reports each free slot as an unfinished span without a file, so that its blocks count as neither missing
// nor leaked.
func (s *surveyor) leasedBlocks() {
	s.scan(tableBlockLease, func(k, v []byte) {
		l := decodeBlockLease(v)
		if l == nil {
			s.out.Faults = append(s.out.Faults, &wire.Fault{
				Invariant: Unjudged, Text: fmt.Sprintf("block lease %x can't be read", k[1:]),
			})
			return
		}
		for slot := range l.freeSlots() {
			out := &wire.SurveySpan{D: uint32(l.d), Unfinished: true}
			for _, b := range l.blocks(s.shard, slot) {
				out.Disks, out.Blocks = append(out.Disks, b.Disk), append(out.Blocks, b.Id)
			}
			s.out.Spans = append(s.out.Spans, out)
			s.add(2 + len(out.Blocks))
		}
	})
}

// deferredBlocks reports each deferred erase as an unfinished span without a file, so that its block counts as neither
// missing nor leaked.
func (s *surveyor) deferredBlocks() {
	s.scan(tableDeferred, func(k, _ []byte) {
		s.out.Spans = append(s.out.Spans, &wire.SurveySpan{
			D: 1, Unfinished: true, Disks: []uint64{u64(k[1:])}, Blocks: []uint64{u64(k[9:])},
		})
		s.add(3)
	})
}
