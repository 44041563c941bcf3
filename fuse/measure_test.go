package fuse

import (
	"bytes"
	"os"
	"testing"

	"eggsfs/internal/metrics"
	"eggsfs/internal/testing/fstest"
)

// A mount says what the kernel asks, and whether the cache answers.
func TestMeasure(t *testing.T) {
	for _, passthrough := range []bool{true, false} {
		r := newTestMount(t, withCache(t, passthrough), func(c *Config) { c.Measure = true })
		want := fstest.Pattern(copySize, 1)
		r.ok(os.WriteFile(r.path("f"), want, 0o644))
		r.warm("f")
		got, err := os.ReadFile(r.path("f"))
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%d bytes, %v", len(got), err)
		}
		var all metrics.Samples
		r.m.Measure(&all)
		value, seen := map[string]float64{}, map[string]bool{}
		for _, s := range all {
			value[s.Name] = s.Value
			if c := s.Counts(); s.Name == metrics.MountTime.Name && c.Total() > 0 {
				seen[s.Labels[0]] = true
			}
		}
		if value[metrics.MountWritten.Name] != copySize || !seen["create"] || !seen["write"] || !seen["flush"] {
			t.Errorf("%v, %v", value, seen)
		}
		hits, opens := value[metrics.MountCacheHits.Name] > 0, value[metrics.MountCacheOpens.Name] > 0
		if byKernel := passthrough && r.hasPassthrough(); opens != byKernel || hits == byKernel {
			t.Errorf("passthrough %v: %v", passthrough, value)
		}
	}
}

// Nobody pays for what nobody wants to know.
func TestMeasureNothing(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("f"), []byte("x"), 0o644))
	var all metrics.Samples
	if r.m.Measure(&all); len(all) != 0 {
		t.Errorf("%v", all)
	}
}
