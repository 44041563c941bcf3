package blockio

import (
	"testing"
	"time"

	"eggsfs/eggs"
)

// TestHedgeDelay: the delay depends on the latency of a disk and of the other disks of its span.
func TestHedgeDelay(t *testing.T) {
	const ms = time.Millisecond
	x := &latencies{}
	read := func(d eggs.DiskID, n int, took time.Duration) {
		for range n {
			x.observe(d, eggs.PageSize, took)
		}
	}
	delay := func(span ...eggs.DiskID) time.Duration { return x.hedgeDelay(span[0], span, eggs.PageSize) }
	read(1, 10, ms)
	if got := delay(1); got != 0 {
		t.Errorf("after ten reads: %s", got)
	}
	for d := range eggs.DiskID(4) {
		read(d, 100, 10*ms)
		read(10+d, 100, 100*ms)
	}
	read(5, 100, time.Second)
	for _, test := range []struct {
		say         string
		span        []eggs.DiskID
		least, most time.Duration
	}{
		{"like its neighbours", []eggs.DiskID{2, 3, 0}, 12 * ms, 40 * ms},
		{"slow like its neighbours", []eggs.DiskID{10, 11, 12}, 120 * ms, 400 * ms},
		{"much slower than its neighbours", []eggs.DiskID{5, 2, 3, 0}, 12 * ms, 160 * ms},
		{"never asked", []eggs.DiskID{99, 2, 3}, 12 * ms, 40 * ms},
		{"none was ever asked", []eggs.DiskID{98, 99}, 12 * ms, 4 * time.Second},
	} {
		if got := delay(test.span...); got < test.least || got > test.most {
			t.Errorf("%s: delay %s, want %s to %s", test.say, got, test.least, test.most)
		}
	}
	if x.allSlow() {
		t.Error("disks with their usual latency count as slow")
	}
	read(2, 8, time.Second)
	if x.allSlow() {
		t.Error("one slow disk makes all count as slow")
	}
	for d := range eggs.DiskID(4) {
		read(d, 8, time.Second)
	}
	if !x.allSlow() {
		t.Error("all disks are slow, but allSlow is false")
	}
}

// TestJitterIsNoOverload: a new client took reads that were a little slower than its first ones for overload, and then
// waited for a hung disk without a hedge.
func TestJitterIsNoOverload(t *testing.T) {
	for factor, want := range map[time.Duration]bool{2: false, 10: true} {
		var x latencies
		for d := range eggs.DiskID(4) {
			x.observe(d, eggs.PageSize, time.Millisecond)
			for range 3 {
				x.observe(d, eggs.PageSize, factor*time.Millisecond)
			}
		}
		if x.allSlow() != want {
			t.Errorf("after reads of %d times the first one's latency, allSlow is %t", factor, !want)
		}
	}
}
