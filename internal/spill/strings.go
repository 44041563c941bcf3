package spill

import (
	"bufio"
	"container/heap"
	"encoding/binary"
	"hash/crc32"
	"io"
	"iter"
	"slices"
)

const (
	stringHeader = 16       // bytes that a string takes in memory besides its content
	stringRead   = 16 << 10 // bytes of one read; it limits how many runs are merged at once
)

// Strings sorts any number of strings in byte order, and keeps duplicates. It is for one goroutine at a time.
type Strings struct {
	file    file
	runs    []run
	pending []string
	bytes   int // of pending
	count   int
}

// Strings returns an empty Strings, to be closed.
func (d *Dir) Strings() *Strings { return &Strings{file: file{dir: d}} }

// Add adds a string. No iteration may be in progress.
func (s *Strings) Add(text string) {
	s.pending, s.bytes, s.count = append(s.pending, text), s.bytes+len(text)+stringHeader, s.count+1
	if s.file.dir.spills(s.bytes) {
		s.flush()
	}
}

// Len returns the number of strings.
func (s *Strings) Len() int { return s.count }

// Close frees the strings. The Strings is empty afterwards, and may be used again.
func (s *Strings) Close() {
	s.file.close()
	*s = Strings{file: s.file}
}

func (s *Strings) flush() {
	slices.Sort(s.pending)
	s.writeRun(slices.Values(s.pending))
	clear(s.pending)
	s.pending, s.bytes = s.pending[:0], 0
}

func (s *Strings) writeRun(sorted iter.Seq[string]) {
	out := run{from: s.file.size}
	var buf []byte
	for text := range sorted {
		start := len(buf)
		buf = append(binary.LittleEndian.AppendUint32(buf, uint32(len(text))), text...)
		buf = binary.LittleEndian.AppendUint32(buf, crc32.Checksum(buf[start+4:], castagnoli))
		if len(buf) >= maxIO {
			if !s.file.append(buf) {
				return
			}
			buf = buf[:0]
		}
	}
	if s.file.append(buf) {
		out.to = s.file.size
		s.runs = append(s.runs, out)
	}
}

// Sorted iterates over the strings in order. It may be called again. It ends early after a failure: see Dir.Err.
func (s *Strings) Sorted() iter.Seq[string] {
	if len(s.runs) == 0 {
		slices.Sort(s.pending)
		return slices.Values(s.pending)
	}
	if len(s.pending) > 0 {
		s.flush()
	}
	s.pending = nil // the merge needs its memory
	for most := max(s.file.dir.cfg.Memory/stringRead, 2); len(s.runs) > most; {
		merged := s.merge(s.runs[:most])
		s.runs = s.runs[most:]
		s.writeRun(merged)
	}
	return s.merge(s.runs)
}

func (s *Strings) merge(runs []run) iter.Seq[string] {
	return func(yield func(string) bool) {
		var h stringHeap
		for _, x := range runs {
			in := bufio.NewReaderSize(io.NewSectionReader(s.file.f, x.from, x.to-x.from), stringRead)
			if r := (&stringReader{dir: s.file.dir, in: in, left: x.to - x.from}); r.next() {
				h = append(h, r)
			}
		}
		heap.Init(&h)
		for len(h) > 0 && s.file.dir.Err() == nil && yield(h[0].text) {
			if h[0].next() {
				heap.Fix(&h, 0)
			} else {
				heap.Pop(&h)
			}
		}
	}
}

// stringReader reads one run.
type stringReader struct {
	dir  *Dir
	in   *bufio.Reader
	left int64 // bytes
	buf  []byte
	text string // the current one
}

func (r *stringReader) next() bool {
	if r.left == 0 || !r.read(4) {
		return false
	}
	n := int64(binary.LittleEndian.Uint32(r.buf))
	if !r.read(n + 4) {
		return false
	}
	if crc32.Checksum(r.buf[:n], castagnoli) != binary.LittleEndian.Uint32(r.buf[n:]) {
		return r.dir.ok(errChanged)
	}
	r.text = string(r.buf[:n])
	return true
}

func (r *stringReader) read(n int64) bool {
	if r.left -= n; r.left < 0 {
		return r.dir.ok(errChanged)
	}
	r.buf = slices.Grow(r.buf[:0], int(n))[:n]
	_, err := io.ReadFull(r.in, r.buf)
	return err == nil || r.dir.ok(err)
}

type stringHeap []*stringReader

func (h stringHeap) Len() int           { return len(h) }
func (h stringHeap) Less(i, j int) bool { return h[i].text < h[j].text }
func (h stringHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *stringHeap) Push(x any)        { *h = append(*h, x.(*stringReader)) }

func (h *stringHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
