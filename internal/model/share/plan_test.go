package share

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
)

const mib = 1 << 20

// model is a file as its spans, in order. It counts the bytes that versions send.
type model struct {
	spans []Extent
	held  map[eggs.InodeID]int64
	sent  int64
}

func newModel(size int64) *model {
	m := &model{held: map[eggs.InodeID]int64{}}
	m.write(Plan{}, size)
	m.sent = 0
	return m
}

func (m *model) size() int64 { return m.spans[len(m.spans)-1].End() }

// extents is GetExtents.
func (m *model) extents(ranges []Range) (all []Extent) {
	for _, s := range m.spans {
		for len(ranges) > 0 && ranges[0].End() < s.End() {
			ranges = ranges[1:]
		}
		if len(ranges) == 0 || s.Offset < ranges[0].Offset {
			continue
		}
		if n := len(all) - 1; n >= 0 && all[n].Holder == s.Holder && all[n].End() == s.Offset {
			all[n].Size += s.Size
		} else {
			all = append(all, Extent{Range: s.Range, Holder: s.Holder, HolderBytes: m.held[s.Holder]})
		}
	}
	return all
}

// write makes the next version, with spans of up to 32 MiB.
func (m *model) write(p Plan, size int64) {
	id, at := eggs.InodeID(len(m.held)+1), int64(0)
	m.held[id] = 0
	var next []Extent
	for _, x := range append(p.Extents, Extent{Range: Range{size, 0}}) {
		for at < x.Offset {
			end := min(x.Offset, at+32*mib)
			if i, _ := slices.BinarySearch(p.Cuts, at+1); i < len(p.Cuts) {
				end = min(end, p.Cuts[i])
			}
			next = append(next, Extent{Range: Range{at, end - at}, Holder: id})
			m.held[id], m.sent, at = m.held[id]+end-at, m.sent+end-at, end
		}
		for ; len(m.spans) > 0 && m.spans[0].Offset < x.End(); m.spans = m.spans[1:] {
			if m.spans[0].Offset >= x.Offset {
				next = append(next, m.spans[0])
			}
		}
		at = x.End()
	}
	m.spans = next
}

// change writes n bytes, and checks what holds for every version.
func (m *model) change(t *testing.T, off, n int64) {
	t.Helper()
	unchanged := slices.DeleteFunc([]Range{{0, off}, {off + n, m.size() - off - n}}, func(r Range) bool { return r.Size <= 0 })
	size := max(m.size(), off+n)
	m.write(plan(m.extents(unchanged), unchanged, size), size)
	var total int64
	for _, s := range m.spans {
		total += s.Size
	}
	if parts, retained := m.usage(); total != size || parts > maxParts || retained > 3*size {
		t.Fatalf("a version of %d bytes has %d in %d parts, and retains %d", size, total, parts, retained)
	}
}

// usage returns the number of the version's parts, and the bytes of their holders.
func (m *model) usage() (parts int, retained int64) {
	all, seen := m.extents([]Range{{0, m.size()}}), map[eggs.InodeID]bool{}
	for _, x := range all {
		if !seen[x.Holder] {
			retained, seen[x.Holder] = retained+x.HolderBytes, true
		}
	}
	return len(all), retained
}

// TestLog: each byte is sent a logarithmic number of times.
func TestLog(t *testing.T) {
	const lines, length = 5000, 100
	m := newModel(10 << 30)
	for range lines {
		m.change(t, m.size(), length)
	}
	if parts := len(m.extents([]Range{{0, m.size()}})); m.sent > 20*lines*length || parts > 20 {
		t.Errorf("sent %d bytes, in %d parts", m.sent, parts)
	}
}

// TestHotPage: after the first change of a page, the next ones send only that.
func TestHotPage(t *testing.T) {
	m := newModel(1 << 30)
	m.change(t, 5*mib, 4096)
	if m.sent != 32*mib {
		t.Errorf("the first change sent %d bytes", m.sent)
	}
	for m.sent = 0; m.sent < 100*4096; {
		m.change(t, 5*mib, 4096)
	}
	if m.change(t, 9*mib+8192, 4096); m.sent != 100*4096+mib {
		t.Errorf("100 changes of the page and one nearby sent %d bytes", m.sent)
	}
}

// TestScattered: random pages cost a few times the file's size divided by maxParts.
func TestScattered(t *testing.T) {
	const size, changes = 1 << 30, 1000
	m, rnd := newModel(size), seed.Rand(t, 0)
	for range changes {
		m.change(t, rnd.Int64N(size/4096)*4096, 4096)
	}
	if each := m.sent / changes; each > 4*size/maxParts {
		t.Errorf("a change sent %d bytes on average", each)
	}
}
