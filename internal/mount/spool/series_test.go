package spool

import "testing"

// TestSeriesDetector: files with few or random changes keep their long spans.
func TestSeriesDetector(t *testing.T) {
	var f File
	version := func(what string, places, block int64, want bool) {
		t.Helper()
		o := &overlay{lim: &Limits{}, baseLen: 1 << 30, changesBase: true}
		for i := range places {
			o.set(100*i + block)
		}
		f.series.observe(o.changed())
		if f.series.detected != want {
			t.Errorf("%s: detected is %t", what, !want)
		}
	}
	version("few places", fewChanges, 0, false)
	version("the first with many places", 50, 0, true)
	version("only a header", 1, 70, true)
	version("the next blocks", 50, 1, true)
	version("other places", 50, 40, false)
	version("the same again", 50, 40, true)
}
