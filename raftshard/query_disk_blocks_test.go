package raftshard

import (
	"encoding/binary"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestBlocksOnDisk: whatever the size of the pages, each block is listed or counted once, and the spans of a large file
// are read only on request, or if it is transient or damaged.
func TestBlocksOnDisk(t *testing.T) {
	const disk, small, large, damaged, transient = 7, 0x100, 0x200, 0x300, 0x400
	s := stored{}
	for file, spans := range map[uint64]uint64{small: 1, large: 9, damaged: 9, transient: 9} {
		for n := range spans { // every third span has a block on the disk
			rec := &span{SpanRecord: &SpanRecord{}, locations: []*wire.Location{{
				Blocks: []*wire.Block{{Disk: disk + n%3, Id: file + n}, {Disk: 99, Id: 1}},
			}}}
			if file == damaged && n == 3 {
				rec.SpanRecord.Damaged = []uint64{file + n}
			}
			s[string(key2(tableSpan, file, n*100))] = rec.encode()
		}
		s[string(key2(tableDisk, uint64(disk), file))] = binary.BigEndian.AppendUint32(nil, uint32(spans+2)/3)
		if file == transient {
			s[string(key1(tableTransient, file))] = encode(&TransientRecord{})
		} else {
			s[string(key1(tableFile, file))] = encode(&FileRecord{Spans: spans})
		}
	}
	s[string(unsafeKey(int(wire.ListUnsafe_DAMAGED), eggs.InodeID(damaged)))] = nil
	for _, limits := range []diskPageLimits{{100, 100, 5}, {1, 100, 5}, {100, 1, 5}, {2, 4, 5}} {
		for _, all := range []bool{false, true} {
			var sum wire.DiskBlocks
			var linked []uint64
			for !sum.End {
				a := &query{s: &Shard{}, r: s, answer: &wire.ShardAnswer{}}
				q := &wire.BlocksOnDisk{Disk: disk, File: sum.File, Offset: sum.Offset, All: all}
				require.NoError(t, a.blocksOnDisk(q, limits))
				page := a.answer.GetBlocksOnDisk()
				for _, b := range page.Linked {
					if linked = append(linked, b.Block); b.Block != b.File+b.Offset/100 {
						t.Errorf("the wrong span: %v", b)
					}
				}
				sum.Damaged, sum.Transient = append(sum.Damaged, page.Damaged...), append(sum.Transient, page.Transient...)
				sum.Omitted, sum.File, sum.Offset, sum.End = sum.Omitted+page.Omitted, page.File, page.Offset, page.End
			}
			want, omitted := []uint64{small, damaged, damaged + 3, damaged + 6}, uint64(3)
			if all {
				want, omitted = slices.Insert(want, 1, large, large+3, large+6), 0
			}
			if !slices.Equal(linked, want) || sum.Omitted != omitted || !slices.Equal(sum.Damaged, []uint64{damaged + 3}) ||
				!slices.Equal(sum.Transient, []uint64{transient, transient + 3, transient + 6}) {
				t.Errorf("%+v, all %t: %x and %v", limits, all, linked, &sum)
			}
		}
	}
}
