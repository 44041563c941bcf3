package check

import (
	"slices"
	"testing"

	"eggsfs/jepsen/history"
)

// TestStreams: each way in which a limited link can do harm fails its own verdict.
func TestStreams(t *testing.T) {
	const fault, write, layout, read, final = 2, 3, 4, 5, 6
	type events = []history.Event
	for _, c := range []struct {
		name   string
		change func(h events)
		want   []string
	}{
		{"all is well", func(events) {}, nil},
		{"a read fails", func(h events) { h[read].Outcome = history.Unknown }, []string{"s: calls", "s: progress"}},
		{"only healing ends a read", func(h events) { h[read].End = 101 }, []string{"s: progress"}},
		{"a write began before the fault", func(h events) { h[write].Begin = 9 }, []string{"s: progress"}},
		{"a read ends while the links are restored", func(h events) {
			h[read].End = int64(ProgressLimit) + 11
			h[fault].End = h[read].End + 1
		}, []string{"s: progress"}},
		{"a span is narrow", func(h events) { h[layout].Damage = "2+2" }, []string{"s: redundancy"}},
		{"no span was seen", func(h events) { h[layout].Value = 0 }, []string{"s: redundancy"}},
		{"a byte is wrong", func(h events) { h[final].Sum = 1 }, []string{"s"}},
	} {
		h := events{
			{Op: "init"},
			{Op: "init", Process: 1},
			{Op: "fault", Begin: 10, End: 100},
			{Op: "write", Name: "f", Begin: 20, End: 30},
			{Op: "layout", Name: "f", Value: 1, Begin: 31, End: 32},
			{Op: "read", Name: "f", Process: 1, Begin: 40, End: 50},
			{Op: "final", Name: "f", Begin: 200, End: 201},
		}
		for i := range h {
			h[i].Outcome = history.OK
		}
		c.change(h)
		var got []string
		for _, v := range Streams("s", h) {
			if !v.OK {
				got = append(got, v.Check)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q failed, want %q", c.name, got, c.want)
		}
	}
}
