package raftshard

import (
	"bytes"
	"encoding/binary"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// diskPageLimits bound one page of BlocksOnDisk.
type diskPageLimits struct {
	items    int // files, and blocks that are listed
	spans    int // that are read
	optional int // spans that are read of files that could be left out; enough for all of a small cluster
}

var diskPage = diskPageLimits{items: maxListed, spans: 50_000, optional: 2000}

// blocksOnDisk lists the blocks that spans have on a disk, or counts them.
func (a *query) blocksOnDisk(v *wire.BlocksOnDisk, left diskPageLimits) error {
	out := &wire.DiskBlocks{End: true, NextBlock: uint64(eggs.MakeBlockID(a.s.id, readState(a.r).block))}
	a.answer.Answer = &wire.ShardAnswer_BlocksOnDisk{BlocksOnDisk: out}
	var files []eggs.InodeID
	var counts []uint32
	a.r.Scan(key2(tableDisk, v.GetDisk(), v.GetFile()), after(key1(tableDisk, v.GetDisk())), false,
		func(k, val []byte) bool {
			if len(files) == left.items {
				out.End, out.File = false, u64(k[9:])
			} else if len(val) == 4 {
				files, counts = append(files, eggs.InodeID(u64(k[9:]))), append(counts, binary.BigEndian.Uint32(val))
			}
			return out.End
		})
	for i, id := range files {
		from := uint64(0)
		if uint64(id) == v.GetFile() {
			from = v.GetOffset()
		}
		t, transient := load[TransientRecord](a.r, key1(tableTransient, id))
		covered := uint64(maxFile)
		if transient {
			covered = coverageOf(nil, t).end
		}
		if !v.GetAll() && !transient && from == 0 && a.mayOmit(id, &left) {
			out.Omitted += uint64(counts[i])
		} else if !a.listDiskBlocks(out, v.GetDisk(), id, from, covered, &left) {
			break
		}
	}
	return nil
}

// mayOmit reports whether a linked file is only counted. If it is listed though it need not be, that is charged.
func (a *query) mayOmit(id eggs.InodeID, left *diskPageLimits) bool {
	if _, damaged := a.r.Get(unsafeKey(int(wire.ListUnsafe_DAMAGED), id)); damaged {
		return false
	}
	if left.optional <= 0 {
		return true
	}
	f, _ := load[FileRecord](a.r, key1(tableFile, id))
	if f.GetSpans() > uint64(left.optional) {
		left.optional--
		return true
	}
	left.optional -= int(f.GetSpans())
	return false
}

// listDiskBlocks adds the blocks that a file has on a disk, from an offset on. It returns false if the page is full.
// Only the blocks before the offset covered must exist.
func (a *query) listDiskBlocks(
	out *wire.DiskBlocks, disk uint64, id eggs.InodeID, from, covered uint64, left *diskPageLimits,
) (complete bool) {
	encoded := binary.LittleEndian.AppendUint64(nil, disk) // as in a record; most spans need no decoding
	complete = true
	a.r.Scan(key2(tableSpan, id, from), after(key1(tableSpan, id)), false, func(k, val []byte) bool {
		offset := u64(k[9:])
		if left.spans <= 0 || left.items <= 0 {
			out.End, out.File, out.Offset, complete = false, uint64(id), offset, false
			return false
		}
		left.spans--
		rec := &SpanRecord{}
		if !bytes.Contains(val, encoded) || rec.UnmarshalVT(val) != nil {
			return true
		}
		s, ok := decodeSpan(rec)
		if !ok {
			return true
		}
		for _, b := range s.blocks() {
			if b.Disk != disk {
				continue
			}
			left.items--
			if offset >= covered {
				out.Transient = append(out.Transient, b.Id)
				continue
			}
			out.Linked = append(out.Linked, &wire.BadBlock{File: uint64(id), Offset: offset, Block: b.Id})
			if slices.Contains(rec.Damaged, b.Id) {
				out.Damaged = append(out.Damaged, b.Id)
			}
		}
		return true
	})
	return complete
}
