package raftshard

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// stored has keys and values that a test may change without the machine.
type stored map[string][]byte

func (s stored) Get(key []byte) ([]byte, bool) {
	v, ok := s[string(key)]
	return bytes.Clone(v), ok
}

func (s stored) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	keys := slices.Sorted(maps.Keys(s))
	if reverse {
		slices.Reverse(keys)
	}
	for _, k := range keys {
		if k >= string(lo) && (hi == nil || k < string(hi)) && !f([]byte(k), s[k]) {
			return
		}
	}
}

// change decodes a record, changes it, and stores it again.
func change[T any, R interface {
	*T
	message
}](s stored, key []byte, f func(*T)) {
	rec, ok := load[T, R](s, key)
	if !ok {
		rec = new(T)
	}
	f(rec)
	s[string(key)] = encode(R(rec))
}

func (s stored) state(f func(*state)) {
	st := readState(s)
	f(&st)
	s[string([]byte{tableState})] = st.encode()
}

type twoDisks struct{ sameDisks }

func (twoDisks) Choose(BlockChoice) ([]eggs.DiskID, error) { return []eggs.DiskID{7, 8}, nil }

// checkedShard is a shard with one of everything, and what a test needs to find it again.
type checkedShard struct {
	stored
	small, large, open uint64 // files: inline; of blocks; under construction, uncertified
	session            uint64
}

func (b *bench) spanOfBlocks(t *testing.T, id uint64, certify bool) []byte {
	r := b.do(t, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Id: id}}})
	cookie := r.Results[0].GetConstructed().Cookie
	r = b.do(t, &wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
		File: id, Cookie: cookie, Size: 100, D: 1, P: 1, Stripes: 1, CellSize: eggs.CellAlign,
		BlockCrcs: []uint32{1, 1}, StripeCrcs: []uint32{1},
	}}})
	c := &wire.CertifySpan{File: id, Cookie: cookie}
	for _, cert := range r.Results[0].GetSpanInitiated().Certificates {
		c.Proofs = append(c.Proofs, &wire.Proof{
			Disk: cert.Disk, Block: cert.Block, Mac: b.s.key.Blocks().WriteProof(blockCert(cert)),
		})
	}
	if certify {
		b.do(t, &wire.Verb{Verb: &wire.Verb_CertifySpan{CertifySpan: c}})
	}
	return cookie
}

func newCheckedShard(t *testing.T) *checkedShard {
	b := newBench(t)
	b.s = New(Config{Shard: b.shard, Group: b.g, Machine: b.g.machine, Blocks: twoDisks{}})
	root := uint64(eggs.Root)
	b.do(t, b.create(t, "small", []byte("one"))...)
	r := b.do(t, b.create(t, "small", []byte("two"))...) // the first is history now
	c := &checkedShard{stored: stored{}, session: b.session, small: r.Results[0].GetConstructed().Id}
	c.large, c.open = b.id(t), b.id(t)
	cookie := b.spanOfBlocks(t, c.large, true)
	b.do(t, &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{
		File: c.large, Cookie: cookie, Dir: root, Name: "large",
	}}})
	b.spanOfBlocks(t, c.open, false)
	b.do(t, b.create(t, "gone", []byte("x"))...)
	b.do(t, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: root, Name: "gone"}}})
	b.do(t, &wire.Verb{Verb: &wire.Verb_Reserve{Reserve: &wire.Reserve{Dir: root, Name: "kept"}}})
	view := b.g.mem.View()
	defer view.Close()
	view.Scan(nil, nil, false, func(k, v []byte) bool {
		c.stored[string(k)] = bytes.Clone(v)
		return true
	})
	return c
}

func edgeOf(name string) []byte { return nameKey(tableEdge, eggs.Root, eggs.NameHash(name), name) }

// first returns the first key of a table.
func (s stored) first(table byte) (key []byte) {
	s.Scan([]byte{table}, []byte{table + 1}, false, func(k, _ []byte) bool {
		key = k
		return false
	})
	return key
}

// TestCheckSees: Check must find violations of each invariant, which the test plants in the store.
func TestCheckSees(t *testing.T) {
	whole := newCheckedShard(t)
	if f := Check(whole, eggs.Root.Shard()); len(f) > 0 {
		t.Fatalf("before anything is planted: %v", f)
	}
	root := key1(tableDirectory, eggs.Root)
	foreign := eggs.MakeInodeID(eggs.KindDirectory, 77)
	for foreign.Shard() != eggs.Root.Shard() {
		foreign++
	}
	for _, row := range []struct {
		what  string
		want  uint32
		plant func(c *checkedShard)
	}{
		{"a value that can't be read", 0, func(c *checkedShard) { c.stored[string(root)] = []byte{0xff} }},
		{"a wrong count", 0, func(c *checkedShard) { c.state(func(s *state) { s.files++ }) }},
		{"a directory's wrong count", 0, func(c *checkedShard) {
			change(c.stored, root, func(d *DirectoryRecord) { d.Entries++ })
		}},
		{"an edge without its directory", 2, func(c *checkedShard) { delete(c.stored, string(root)) }},
		{"a past edge younger than the current one", 3, func(c *checkedShard) {
			change(c.stored, edgeOf("small"), func(e *EdgeRecord) { e.Time = 1 })
		}},
		{"an edge younger than its directory's change", 4, func(c *checkedShard) {
			change(c.stored, root, func(d *DirectoryRecord) { d.Ctime = 1 })
		}},
		{"a deletion marker that is owned", 5, func(c *checkedShard) {
			c.Scan([]byte{tableSnapshot}, []byte{tableSnapshot + 1}, false, func(k, _ []byte) bool {
				change(c.stored, k, func(s *SnapshotRecord) { s.Owned = true })
				return true
			})
		}},
		{"a thin past edge that owns nothing", 5, func(c *checkedShard) {
			c.Scan([]byte{tableSnapshot}, []byte{tableSnapshot + 1}, false, func(k, _ []byte) bool {
				change(c.stored, k, func(s *SnapshotRecord) { s.Thin, s.Owned = true, false })
				return true
			})
		}},
		{"a file with two names", 6, func(c *checkedShard) {
			change(c.stored, edgeOf("large"), func(e *EdgeRecord) { e.Target = c.small })
		}},
		{"a name that points to nothing", 7, func(c *checkedShard) { delete(c.stored, string(key1(tableFile, c.large))) }},
		{"a directory in another than its owner", 8, func(c *checkedShard) {
			change(c.stored, key1(tableDirectory, foreign), func(d *DirectoryRecord) { d.Owner = 5 })
			change(c.stored, edgeOf("large"), func(e *EdgeRecord) { e.Target = uint64(foreign) })
		}},
		{"a name under another's hash", 11, func(c *checkedShard) {
			k := edgeOf("large")
			c.stored[string(append(k[:len(k)-1:len(k)-1], 'x'))] = c.stored[string(k)]
		}},
		{"a lock of a transaction that ended", 12, func(c *checkedShard) {
			c.state(func(s *state) { s.oldest = 9 })
			change(c.stored, edgeOf("large"), func(e *EdgeRecord) { e.Locked = 8 })
		}},
		{"a removed directory that does not know its last name", 13, func(c *checkedShard) {
			change(c.stored, key1(tableDirectory, foreign), func(*DirectoryRecord) {})
		}},
		{"a directory that lives and is released", 13, func(c *checkedShard) {
			change(c.stored, root, func(d *DirectoryRecord) { d.Released = true })
		}},
		{"a file both linked and transient", 14, func(c *checkedShard) {
			change(c.stored, key1(tableTransient, c.large), func(r *TransientRecord) { r.File = &FileRecord{} })
		}},
		{"a hole between spans", 15, func(c *checkedShard) {
			k := key2(tableSpan, c.large, uint64(0))
			c.stored[string(key2(tableSpan, c.large, uint64(50)))] = c.stored[string(k)]
			delete(c.stored, string(k))
		}},
		{"an uncertified span without blocks", 16, func(c *checkedShard) {
			change(c.stored, key2(tableSpan, c.open, uint64(0)), func(s *SpanRecord) { s.Locations = nil })
		}},
		{"a span without its file", 17, func(c *checkedShard) { delete(c.stored, string(key1(tableTransient, c.open))) }},
		{"a linked file with other bytes", 18, func(c *checkedShard) {
			change(c.stored, key2(tableSpan, c.large, uint64(0)), func(s *SpanRecord) { s.Crc++ })
		}},
		{"two blocks on one disk", 19, func(c *checkedShard) {
			c.blocks(func(b []*wire.Block) { b[1].Disk = b[0].Disk })
		}},
		{"a block in two spans", 20, func(c *checkedShard) { c.blocks(func(b []*wire.Block) { b[1].Id = b[0].Id }) }},
		{"a wrong index of disks", 23, func(c *checkedShard) {
			c.stored[string(c.first(tableDisk))] = binary.BigEndian.AppendUint32(nil, 9)
		}},
		{"inline bytes that are others", 25, func(c *checkedShard) {
			change(c.stored, key2(tableSpan, c.small, uint64(0)), func(s *SpanRecord) { s.Inline[0]++ })
		}},
		{"a file destroyed before its deadline", 28, func(c *checkedShard) {
			change(c.stored, key1(tableTransient, c.open), func(r *TransientRecord) {
				r.State = uint32(wire.SpanState_CONDEMNED)
			})
		}},
		{"a lease of nobody", 34, func(c *checkedShard) {
			c.stored[string(key2(tableLease, c.session+1, uint64(0)))] = []byte{0, 9}
		}},
		{"a reservation of nobody", 34, func(c *checkedShard) {
			change(c.stored, c.first(tableReserved), func(r *ReservationRecord) { r.Session++ })
		}},
		{"a directory that the collector misses", 41, func(c *checkedShard) {
			delete(c.stored, string(c.first(tableDirDue)))
		}},
		{"a directory with another count of bytes", 46, func(c *checkedShard) {
			change(c.stored, root, func(d *DirectoryRecord) { d.Bytes++ })
		}},
		{"a name with another size than its file", 46, func(c *checkedShard) {
			change(c.stored, edgeOf("large"), func(e *EdgeRecord) { e.Size++ })
			change(c.stored, root, func(d *DirectoryRecord) { d.Bytes++ })
		}},
		{"a record of a subdirectory that has no name", 46, func(c *checkedShard) {
			change(c.stored, key2(tableSubtree, eggs.Root, foreign), func(s *SubtreeRecord) { s.Names = 1 })
		}},
		{"a directory to be reported that is not indexed", 46, func(c *checkedShard) {
			change(c.stored, root, func(d *DirectoryRecord) { d.Changed, d.Owner = 1, uint64(foreign) })
		}},
		{"a key in the index by shape without a span", safetyInvariant, func(c *checkedShard) {
			c.stored[string(shapeKey(1, 1, 0))] = nil
		}},
		{"a span with a shape that is not indexed", safetyInvariant, func(c *checkedShard) {
			change(c.stored, key2(tableSpan, c.large, uint64(0)), func(s *SpanRecord) { s.Shape++ })
		}},
		{"an uncertified block that is not indexed", 45, func(c *checkedShard) {
			delete(c.stored, string(c.first(tableUncertified)))
		}},
	} {
		c := *whole
		c.stored = stored{}
		for k, v := range whole.stored {
			c.stored[k] = bytes.Clone(v)
		}
		row.plant(&c)
		faults := Check(c, eggs.Root.Shard())
		if !slices.ContainsFunc(faults, func(f *wire.Fault) bool { return f.Invariant == row.want }) {
			t.Errorf("%s is not seen as %d: %v", row.what, row.want, faults)
		}
	}
}

// blocks changes the blocks of the large file's span.
func (c *checkedShard) blocks(f func([]*wire.Block)) {
	change(c.stored, key2(tableSpan, c.large, uint64(0)), func(s *SpanRecord) {
		l := &wire.Location{}
		if err := l.UnmarshalVT(s.Locations[0]); err != nil {
			panic(err)
		}
		f(l.Blocks)
		s.Locations[0] = encode(l)
	})
}
