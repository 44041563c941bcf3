package spill

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
)

// Record is what a Sorter sorts: by its first word, then its second, and so on.
type Record [4]uint64

const (
	recordBytes = 32                        // in memory
	maxEncoded  = 4 * binary.MaxVarintLen64 // bytes of a record in a run
	minRead     = 4 << 10                   // bytes; it limits how many runs are merged at once
	maxIO       = 256 << 10                 // bytes of one read or write
)

func compare(a, b *Record) int {
	for i := range a {
		if a[i] != b[i] {
			if a[i] < b[i] {
				return -1
			}
			return 1
		}
	}
	return 0
}

// run is a sorted part of a Sorter's file.
type run struct {
	from, to int64
	crc      uint32
}

// Sorter sorts any number of records, and keeps duplicates. It is for one goroutine at a time.
type Sorter struct {
	file    file
	runs    []run
	pending []Record
	count   int
}

// Sorter returns an empty Sorter, to be closed.
func (d *Dir) Sorter() *Sorter { return &Sorter{file: file{dir: d}} }

// Add adds a record. No Reader of the Sorter may be used afterwards.
func (s *Sorter) Add(r Record) {
	s.pending = append(s.pending, r)
	s.count++
	if s.file.dir.spills(len(s.pending) * recordBytes) {
		s.writeRun(s.sortPending())
		s.pending = s.pending[:0]
	}
}

// Len returns the number of records.
func (s *Sorter) Len() int { return s.count }

// Close frees the records. The Sorter is empty afterwards, and may be used again.
func (s *Sorter) Close() {
	s.file.close()
	s.runs, s.pending, s.count = nil, nil, 0
}

func (s *Sorter) sortPending() *Reader {
	slices.SortFunc(s.pending, func(a, b Record) int { return compare(&a, &b) })
	r := &Reader{memory: s.pending}
	r.Next()
	return r
}

func (s *Sorter) writeRun(from *Reader) {
	out := run{from: s.file.size}
	buf := make([]byte, 0, min(s.file.dir.cfg.Memory, maxIO)+maxEncoded)
	var last Record
	for from.Valid {
		for i, word := range from.Record {
			buf = binary.AppendVarint(buf, int64(word-last[i]))
		}
		last = from.Record
		if from.Next(); !from.Valid || cap(buf)-len(buf) < maxEncoded {
			if !s.file.append(buf) {
				return
			}
			out.crc, buf = crc32.Update(out.crc, castagnoli, buf), buf[:0]
		}
	}
	out.to = s.file.size
	s.runs = append(s.runs, out)
}

// Sorted returns a Reader at the first record. It may be called again, to read the records once more.
func (s *Sorter) Sorted() *Reader {
	if len(s.runs) == 0 {
		return s.sortPending()
	}
	if len(s.pending) > 0 {
		s.writeRun(s.sortPending())
	}
	s.pending = nil // the merge needs its memory
	for most := max(s.file.dir.cfg.Memory/minRead, 2); len(s.runs) > most; {
		n := min(most, len(s.runs)-most+1)
		merged := s.merge(s.runs[:n])
		s.runs = s.runs[n:]
		s.writeRun(merged)
	}
	return s.merge(s.runs)
}

func (s *Sorter) merge(runs []run) *Reader {
	r := &Reader{}
	size := min(max(s.file.dir.cfg.Memory/max(len(runs), 1), 2*maxEncoded), maxIO)
	for _, x := range runs {
		if h := (&runReader{file: &s.file, left: x, space: make([]byte, size)}); h.next() {
			r.heap = append(r.heap, h)
		}
	}
	for i := len(r.heap)/2 - 1; i >= 0; i-- {
		r.siftDown(i)
	}
	r.Next()
	return r
}

// Reader reads the records of a Sorter in order.
type Reader struct {
	Record Record // the current one
	Valid  bool   // false after the last record, or after a failure: see Dir.Err

	memory []Record
	heap   []*runReader // by their current records
}

// At reports whether there is a current record, and its first word is key.
func (r *Reader) At(key uint64) bool { return r.Valid && r.Record[0] == key }

// Next moves to the next record.
func (r *Reader) Next() {
	switch r.Valid = true; {
	case len(r.memory) > 0:
		r.Record, r.memory = r.memory[0], r.memory[1:]
	case len(r.heap) > 0:
		first := r.heap[0]
		if r.Record = first.record; !first.next() {
			last := len(r.heap) - 1
			r.heap[0], r.heap = r.heap[last], r.heap[:last]
		}
		r.siftDown(0)
	default:
		r.Valid = false
	}
}

func (r *Reader) siftDown(i int) {
	for h := r.heap; 2*i+1 < len(h); {
		child := 2*i + 1
		if child+1 < len(h) && compare(&h[child+1].record, &h[child].record) < 0 {
			child++
		}
		if compare(&h[child].record, &h[i].record) >= 0 {
			return
		}
		h[i], h[child], i = h[child], h[i], child
	}
}

// runReader decodes one run.
type runReader struct {
	record Record
	file   *file
	left   run    // not read yet; its crc is that of the whole run
	crc    uint32 // of what was read
	space  []byte
	unread []byte // a part of space
}

// next decodes the next record, and reports whether there was one.
func (h *runReader) next() bool {
	if len(h.unread) < maxEncoded && h.left.from < h.left.to && !h.refill() || len(h.unread) == 0 {
		return false
	}
	for i := range h.record {
		delta, n := binary.Varint(h.unread)
		if n <= 0 {
			return h.file.dir.ok(errChanged)
		}
		h.record[i], h.unread = h.record[i]+uint64(delta), h.unread[n:]
	}
	return true
}

func (h *runReader) refill() bool {
	kept := copy(h.space, h.unread)
	h.unread = h.space[:min(int64(len(h.space)), int64(kept)+h.left.to-h.left.from)]
	fresh := h.unread[kept:]
	if !h.file.readAt(fresh, h.left.from) {
		return false
	}
	h.crc = crc32.Update(h.crc, castagnoli, fresh)
	if h.left.from += int64(len(fresh)); h.left.from == h.left.to && h.crc != h.left.crc {
		return h.file.dir.ok(errChanged)
	}
	return true
}

// Distinct iterates over the records in order and without duplicates, up to n at a time.
func (s *Sorter) Distinct(n int) iter.Seq[[]Record] {
	return func(yield func([]Record) bool) {
		var batch []Record
		for r := s.Sorted(); r.Valid; {
			batch = append(batch, r.Record)
			for r.Valid && r.Record == batch[len(batch)-1] {
				r.Next()
			}
			if len(batch) == n || !r.Valid {
				if !yield(batch) {
					return
				}
				batch = nil
			}
		}
	}
}
