// Package bigshard makes the state of a shard with millions of files in bulk, for tests of scale.
//
// The shard is the root directory's, and all files are in that directory. Each has one span of 10+4 whose blocks were
// never written. The state passes raftshard.Check.
package bigshard

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// The layout of each file.
const (
	data     = 10
	Width    = data + 4 // blocks
	cellSize = 1 << 20
	FileSize = data * cellSize
)

// created is the time of everything in the shard: September 2020.
const created = 1_600_000_000e9

// Config describes a shard.
type Config struct {
	Files int

	// Sets is the number of disjoint sets of Width disks; 0 means 1. File i is on set i%Sets. Disks and nodes are
	// numbered from 1, and disk d is in node (d-1)%Width+1, so that no span is at risk.
	Sets int
}

// Name returns the name of file i.
func Name(i int) string { return fmt.Sprintf("file%08d", i) }

// Block returns the disk and the id of block j of file i.
func (c Config) Block(i, j int) (eggs.DiskID, eggs.BlockID) {
	return eggs.DiskID(i%max(c.Sets, 1)*Width + j + 1), eggs.MakeBlockID(eggs.Root.Shard(), uint64(i*Width+j+1))
}

// Open returns a store in a temporary directory whose group eggs.Root.Shard().Group() has the state, with m on top. The
// store is closed when the test ends.
func Open(t testing.TB, c Config, m statestore.Machine) *statestore.Group {
	t.Helper()
	s, err := statestore.Open(t.TempDir(), statestore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	g, err := s.Group(eggs.Root.Shard().Group(), m)
	if err == nil {
		err = g.SeedTables(1, 1, raft.Configuration{}, c.Fill)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// Fill calls add for each key of the state in increasing order: 17 for each file. add must not keep its arguments. Fill
// fits statestore.Group.SeedTables and raftgroup.Seed.AddTables.
func (c Config) Fill(add func(k, v []byte) error) error {
	c.Sets = max(c.Sets, 1)
	f := &filler{Config: c, add: add, ids: fileIDs(c.Files)}
	small, err := f.smallTables()
	if err != nil {
		return err
	}
	large := map[string]func(){"e": f.edges, "f": f.files, "p": f.spans, "r": f.diskIndex}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(small)), maps.Keys(large))
	slices.Sort(keys)
	for _, k := range keys {
		if table := large[k]; table != nil {
			table()
		} else {
			f.put([]byte(k), small[k])
		}
	}
	return f.err
}

// filler writes the formats of raftshard/formats.go.
type filler struct {
	Config
	ids        []eggs.InodeID
	add        func(k, v []byte) error
	err        error // the first
	key, value []byte
}

// fileIDs returns the ids that the shard would hand out first.
func fileIDs(n int) []eggs.InodeID {
	ids, shard := make([]eggs.InodeID, 0, n), eggs.Root.Shard()
	for number := uint64(1); len(ids) < n; number++ {
		if id := eggs.MakeInodeID(eggs.KindFile, number); id.Shard() == shard {
			ids = append(ids, id)
		}
	}
	return ids
}

func (f *filler) put(k, v []byte) {
	if f.err == nil {
		f.err = f.add(k, v)
	}
}

// makeKey returns a key that is valid until the next call.
func (f *filler) makeKey(table byte, numbers ...uint64) []byte {
	f.key = append(f.key[:0], table)
	for _, n := range numbers {
		f.key = binary.BigEndian.AppendUint64(f.key, n)
	}
	return f.key
}

type record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

// encode returns the bytes of r in the memory of b.
func encode(b []byte, r record) []byte {
	size := r.SizeVT()
	b = slices.Grow(b[:0], size)[:size]
	_, _ = r.MarshalToSizedBufferVT(b) // fails only if r changes meanwhile
	return b
}

// smallTables returns the keys that do not belong to a file: those that the machine writes for its first entry, with
// the counters of a full shard, and the nodes of the disks.
func (f *filler) smallTables() (map[string][]byte, error) {
	shard := eggs.Root.Shard()
	memory := statestore.NewMemory(shard.Group(), raftshard.NewMachine(shard, nil))
	defer memory.Close()
	memory.Apply(encode(nil, &wire.ShardEntry{
		Clock: created, Version: wire.MaxVersion, Request: &wire.ShardRequest{Shard: uint32(shard)},
	}))
	view := memory.View()
	defer view.Close()
	pairs := map[string][]byte{"A": nil} // all spans are classified
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		pairs[string(k)] = slices.Clone(v)
		return true
	})
	files := uint64(f.Files)
	root, rootKey := &raftshard.DirectoryRecord{}, string(f.makeKey('d', uint64(eggs.Root)))
	if err := root.UnmarshalVT(pairs[rootKey]); err != nil {
		return nil, err
	}
	root.Entries, root.Bytes = files, files*FileSize
	pairs[rootKey] = encode(nil, root)
	const lastFile, nextBlock, linked, edges, spans, blocks = 1, 2, 6, 8, 10, 11 // fields of the state record
	raise := func(field int, by uint64) {
		b := pairs["M"][8*field:]
		binary.BigEndian.PutUint64(b, binary.BigEndian.Uint64(b)+by)
	}
	if files > 0 {
		raise(lastFile, f.ids[files-1].Number())
	}
	raise(nextBlock, files*Width)
	raise(linked, files)
	raise(edges, files)
	raise(spans, files)
	raise(blocks, files*Width)
	for disk := range uint64(f.Sets * Width) {
		pairs[string(f.makeKey('D', disk+1))] = binary.BigEndian.AppendUint64(nil, disk%Width+1)
	}
	return pairs, nil
}

func (f *filler) edges() {
	type hashed struct {
		hash uint64
		file int
	}
	names := make([]hashed, f.Files)
	for i := range names {
		names[i] = hashed{eggs.NameHash(Name(i)), i}
	}
	slices.SortFunc(names, func(a, b hashed) int { return cmp.Or(cmp.Compare(a.hash, b.hash), a.file-b.file) })
	edge := &raftshard.EdgeRecord{Time: created, Size: FileSize}
	for _, n := range names {
		edge.Target = uint64(f.ids[n.file])
		f.key = append(f.makeKey('e', uint64(eggs.Root), n.hash), Name(n.file)...)
		f.value = encode(f.value, edge)
		f.put(f.key, f.value)
	}
}

// checksum makes up a checksum, which compresses no better than a real one.
func checksum(n uint64) uint32 { return uint32((n + 1) * 0x9e3779b97f4a7c15 >> 32) }

func (f *filler) files() {
	file := &raftshard.FileRecord{Size: FileSize, Mode: 0o644, Mtime: created, Atime: created, Ctime: created, Spans: 1}
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	span := make([]byte, 20) // offset, size, checksum
	binary.BigEndian.PutUint64(span[8:], FileSize)
	for _, id := range f.ids {
		binary.BigEndian.PutUint32(span[16:], checksum(uint64(id)))
		file.Content = crc32.Checksum(span, castagnoli)
		f.value = encode(f.value, file)
		f.put(f.makeKey('f', uint64(id)), f.value)
	}
}

func (f *filler) spans() {
	location := &wire.Location{D: data, P: Width - data, Stripes: 1, CellSize: cellSize, StripeCrcs: []uint32{0}}
	for range Width {
		location.Blocks = append(location.Blocks, &wire.Block{})
	}
	span := &raftshard.SpanRecord{Size: FileSize, Locations: [][]byte{nil}}
	for i, id := range f.ids {
		for j, b := range location.Blocks {
			disk, block := f.Block(i, j)
			b.Disk, b.Id, b.Crc = uint64(disk), uint64(block), checksum(uint64(block))
		}
		span.Crc = checksum(uint64(id))
		location.StripeCrcs[0] = span.Crc
		span.Locations[0] = encode(span.Locations[0], location)
		f.value = encode(f.value, span)
		f.put(f.makeKey('p', uint64(id), 0), f.value)
	}
}

func (f *filler) diskIndex() {
	one := binary.BigEndian.AppendUint32(nil, 1)
	for disk := range f.Sets * Width {
		for i := disk / Width; i < f.Files; i += f.Sets {
			f.put(f.makeKey('r', uint64(disk+1), uint64(f.ids[i])), one)
		}
	}
}
