package bigtree

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// The fields of a shard's state record.
const (
	fieldTime, fieldLastFile, fieldNextBlock = 0, 1, 2
	fieldDirs, fieldFiles, fieldEdges        = 5, 6, 8
	fieldSpans, fieldBlocks, fieldUnreported = 10, 11, 12
)

// inodeBytes is what an inode adds to the stored bytes of its volume.
const inodeBytes = 1024

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// filler writes the formats of raftshard/formats.go.
type filler struct {
	*Plan
	*merger
	shard    eggs.ShardID
	counters []byte // the state record
	tops     map[uint64]*raftshard.DirectoryRecord
	files    []file
	stored   map[uint64]uint64   // by volume
	shaped   map[uint32][]uint64 // files by their shape
}

type file struct {
	span
	id    uint64
	dir   *dir
	shape uint32
}

func (f *file) time() int64 { return created - int64(checksum(f.id)) }

// content is that of an inline file.
func (f *file) content() []byte { return fmt.Appendf(nil, "%0*x", f.size, checksum(f.id)) }

func (f *file) crc() uint32 {
	if f.parity.Inline() {
		return crc32.Checksum(f.content(), castagnoli)
	}
	return checksum(f.id)
}

// FillShard passes a shard's new state to add.
func (p *Plan) FillShard(shard eggs.ShardID, state statestore.Reader, add func(k, v []byte) error) error {
	f := &filler{
		Plan: p, merger: newMerger(state, add), shard: shard, tops: map[uint64]*raftshard.DirectoryRecord{},
		stored: map[uint64]uint64{}, shaped: map[uint32][]uint64{},
	}
	f.counters, _ = state.Get(f.key('M'))
	firstBlock := f.counter(fieldNextBlock)
	f.allocate()
	f.totals()
	f.directories()
	f.edges()
	f.inodes()
	f.indexes(f.spanRecords(firstBlock))
	return f.close()
}

func (f *filler) counter(field int) uint64 { return binary.BigEndian.Uint64(f.counters[8*field:]) }

func (f *filler) count(n int, fields ...int) {
	for _, i := range fields {
		binary.BigEndian.PutUint64(f.counters[8*i:], f.counter(i)+uint64(n))
	}
}

// allocate gives the files their ids, and updates the counters.
func (f *filler) allocate() {
	shapes := make([]uint32, len(f.spans))
	for i, s := range f.spans {
		var places []safety.Place
		for _, d := range f.disks[0][:s.parity.Blocks()] {
			places = append(places, safety.Place{Node: eggs.NodeID(d.Node)})
		}
		shapes[i] = uint32(safety.ShapeOf(0, 0, places))
	}
	number := f.counter(fieldLastFile)
	for _, d := range f.byShard[f.shard] {
		if f.count(d.children, fieldEdges); d.parent == 0 {
			f.readTop(d.id)
		} else {
			f.count(1, fieldDirs)
			f.stored[d.volume] += inodeBytes
		}
		for i := range d.files {
			for number++; eggs.MakeInodeID(eggs.KindFile, number).Shard() != f.shard; number++ {
			}
			x := file{f.spans[i%len(shapes)], uint64(eggs.MakeInodeID(eggs.KindFile, number)), d, shapes[i%len(shapes)]}
			if f.files = append(f.files, x); x.shape != 0 {
				f.shaped[x.shape] = append(f.shaped[x.shape], x.id)
			}
			f.stored[d.volume] += inodeBytes + x.size
			f.count(x.parity.Blocks(), fieldNextBlock, fieldBlocks)
		}
	}
	f.count(int(number-f.counter(fieldLastFile)), fieldLastFile)
	f.count(len(f.files), fieldFiles, fieldEdges, fieldSpans)
	delete(f.stored, 0)
}

func (f *filler) readTop(id uint64) {
	r := &raftshard.DirectoryRecord{}
	if v, ok := f.state.Get(f.key('d', id)); !ok || r.UnmarshalVT(v) != nil || r.Entries > 0 {
		f.err = fmt.Errorf("bigtree: %v is no empty directory", eggs.InodeID(id))
	}
	if f.tops[id] = r; r.Owner != 0 && r.Changed == 0 {
		r.Changed = int64(f.counter(fieldTime))
		f.count(1, fieldUnreported)
	}
}

func (f *filler) totals() {
	f.put(f.key('A'), nil) // all spans are classified
	nodes := map[uint64]uint64{}
	for _, d := range slices.Concat(f.disks...) {
		nodes[d.Id] = d.Node
	}
	for _, disk := range slices.Sorted(maps.Keys(nodes)) {
		f.putNumber(f.key('D', disk), nodes[disk])
	}
	f.put(f.key('M'), f.counters)
	for _, volume := range slices.Sorted(maps.Keys(f.stored)) {
		f.raise(f.key('U', volume), f.stored[volume])
	}
	for _, shape := range slices.Sorted(maps.Keys(f.shaped)) {
		f.raise(binary.BigEndian.AppendUint32(f.key('Y'), shape), uint64(len(f.shaped[shape])))
	}
}

func (f *filler) directories() {
	for _, d := range f.byShard[f.shard] {
		for _, c := range f.dirs[d.first:][:d.children] {
			f.putRecord(f.key('b', d.id, c.id), &raftshard.SubtreeRecord{
				Stamp: created, Files: c.allFiles, Directories: c.allDirs, Bytes: c.allBytes, Names: 1,
			})
		}
	}
	for _, d := range f.byShard[f.shard] {
		r := cmp.Or(f.tops[d.id], &raftshard.DirectoryRecord{
			Owner: d.parent, Mode: 0o755, Ctime: created, Mtime: created, Atime: created, Volume: d.volume,
		})
		if r.Entries, r.Directories = uint64(d.children+d.files), uint64(d.children); d.children == 0 {
			r.Bytes = d.allBytes
		} else {
			r.BelowFiles, r.BelowDirectories, r.BelowBytes = d.allFiles, d.allDirs-r.Directories, d.allBytes
		}
		f.putRecord(f.key('d', d.id), r)
	}
}

type name struct {
	text  string
	hash  uint64
	index int
}

// namesOf returns the names of a directory in the order of their keys.
func namesOf(d *dir) (names []name) {
	for i := range d.children + d.files {
		text := Name(i)
		if d.children > 0 {
			text = "d" + strconv.Itoa(i)
		}
		names = append(names, name{text, eggs.NameHash(text), i})
	}
	slices.SortFunc(names, func(a, b name) int { return cmp.Or(cmp.Compare(a.hash, b.hash), a.index-b.index) })
	return names
}

func (f *filler) edges() {
	sorted, files, edge := map[[2]int][]name{}, f.files, &raftshard.EdgeRecord{}
	for _, d := range f.byShard[f.shard] {
		kind := [2]int{d.children, d.files}
		if sorted[kind] == nil {
			sorted[kind] = namesOf(d)
		}
		for _, n := range sorted[kind] {
			if d.children > 0 {
				edge.Target, edge.Size, edge.Time = f.dirs[d.first+n.index].id, 0, created
			} else {
				edge.Target, edge.Size, edge.Time = files[n.index].id, files[n.index].size, files[n.index].time()
			}
			f.k = append(f.key('e', d.id, n.hash), n.text...)
			f.putRecord(f.k, edge)
		}
		files = files[d.files:]
	}
}

func (f *filler) inodes() {
	r, span := &raftshard.FileRecord{Mode: 0o644, Spans: 1}, make([]byte, 20) // offset, size, checksum
	for _, x := range f.files {
		binary.BigEndian.PutUint64(span[8:], x.size)
		binary.BigEndian.PutUint32(span[16:], x.crc())
		r.Size, r.Content, r.FirstDir, r.Volume = x.size, crc32.Checksum(span, castagnoli), x.dir.id, x.dir.volume
		r.Mtime, r.Atime, r.Ctime = x.time(), x.time(), x.time()
		f.putRecord(f.key('f', x.id), r)
	}
}

// spanRecords returns the positions of the files on each disk.
func (f *filler) spanRecords(block uint64) map[uint64][]int32 {
	onDisk, blocks := map[uint64][]int32{}, make([]*wire.Block, len(f.disks[0]))
	for i := range blocks {
		blocks[i] = &wire.Block{}
	}
	r, at, encoded := &raftshard.SpanRecord{}, &wire.Location{Stripes: 1, StripeCrcs: []uint32{0}}, [][]byte{nil}
	for i, x := range f.files {
		if r.Size, r.Crc, r.Inline, r.Locations, r.Shape = x.size, x.crc(), nil, nil, x.shape; x.parity.Inline() {
			r.Inline = x.content()
			f.putRecord(f.key('p', x.id, 0), r)
			continue
		}
		at.D, at.P, at.Blocks = uint32(x.parity.D), uint32(x.parity.P), blocks[:x.parity.Blocks()]
		at.CellSize, at.StripeCrcs[0] = uint32(x.size)/at.D, r.Crc
		for j, b := range at.Blocks {
			b.Disk, b.Id, b.Crc = f.disks[i%len(f.disks)][j].Id, uint64(eggs.MakeBlockID(f.shard, block)), r.Crc
			if block++; at.D > 1 {
				b.Crc = checksum(b.Id)
			}
			onDisk[b.Disk] = append(onDisk[b.Disk], int32(i))
		}
		encoded[0] = encode(encoded[0], at)
		r.Locations = encoded
		f.putRecord(f.key('p', x.id, 0), r)
	}
	return onDisk
}

func (f *filler) indexes(onDisk map[uint64][]int32) {
	one := binary.BigEndian.AppendUint32(nil, 1)
	for _, disk := range slices.Sorted(maps.Keys(onDisk)) {
		for _, i := range onDisk[disk] {
			f.put(f.key('r', disk, f.files[i].id), one)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(f.tops)) {
		if f.tops[id].Changed != 0 {
			f.put(f.key('u', id), nil)
		}
	}
	for _, shape := range slices.Sorted(maps.Keys(f.shaped)) {
		for _, id := range f.shaped[shape] {
			f.k = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(f.key('y'), shape), id)
			f.put(binary.BigEndian.AppendUint64(f.k, 0), nil)
		}
	}
}
