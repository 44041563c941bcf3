package share

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
)

// withParity returns what a span sends under the default policy of a small cluster.
func withParity(span int64) int64 {
	switch {
	case span <= 16<<10:
		return span
	case span <= 128<<10:
		return 3 * span
	}
	return span * 3 / 2
}

// advance makes a version in which each series has got the bytes [from, to), and returns what it sends with parity.
func (m *model) advance(stride, from, to int64) (sent int64) {
	var unchanged []Range
	size, at := m.size(), int64(0)
	for start := int64(0); start < size; start += stride {
		if page := (start + from) / eggs.PageSize * eggs.PageSize; page > at {
			unchanged = append(unchanged, Range{at, page - at})
		}
		at = (start + to + eggs.PageSize - 1) / eggs.PageSize * eggs.PageSize
	}
	if at < size {
		unchanged = append(unchanged, Range{at, size - at})
	}
	unchanged = seriesRanges(unchanged)
	m.write(planSeries(m.extents(unchanged), unchanged, size), size)
	for _, s := range m.spans {
		if s.Holder == eggs.InodeID(len(m.held)) {
			sent += withParity(s.Size)
		}
	}
	return sent
}

// TestSeries: each version sends a fraction of the file, which stays cheap to store and to read. With more than 64
// series, each version used to send all of it. With fewer, that happened whenever they advanced to another page.
func TestSeries(t *testing.T) {
	for name, x := range map[string]struct {
		series, stride, step int64
		versions             int
		mean, most           int64 // MiB that a version sends
	}{
		"a value every 5 s for a day":          {100, 400_000, 48, 2880, 1, 8},
		"all series reach a page at once":      {100, 96 * eggs.PageSize, 240, 1630, 2, 20},
		"a page for each version":              {100, 96 * eggs.PageSize, eggs.PageSize, 96, 10, 20},
		"three times the series":               {300, 400_000, 240, 200, 6, 20},
		"the extents do not suffice (381 MiB)": {1000, 400_000, 1000, 30, 60, 100},
		"nor do the ranges (420 MiB)":          {1100, 400_000, 240, 20, 120, 200},
	} {
		t.Run(name, func(t *testing.T) {
			m, versions := newModel(x.series*x.stride), int64(seed.Sample(t, x.versions/10, x.versions))
			m.advance(x.stride, 0, x.step) // divides the spans of the first version
			var total, stored int64
			for i := int64(1); i < versions; i++ {
				sent := m.advance(x.stride, i*x.step, (i+1)*x.step)
				parts, retained := m.usage()
				if sent > x.most*mib || parts > maxSeriesParts || retained > 3*m.size()+sent {
					t.Fatalf("version %d sends %d bytes, has %d parts, and retains %d bytes", i, sent, parts, retained)
				}
				total += sent
			}
			for _, s := range m.spans {
				stored += withParity(s.Size)
			}
			t.Logf("a version sends %d bytes; the last stores %d in %d spans", total/versions, stored, len(m.spans))
			if total/versions > x.mean*mib || int64(len(m.spans)) > 10*x.series || stored > withParity(m.size())*3/2 {
				t.Error("that is too much")
			}
		})
	}
}
