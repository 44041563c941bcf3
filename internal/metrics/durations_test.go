package metrics

import (
	"testing"
	"time"
)

// Each duration is in the bucket whose bounds are around it, so that the reported percentiles are right.
func TestBuckets(t *testing.T) {
	for i := 1; i < Buckets; i++ {
		low := boundOf(i)
		if bucketOf(low) != i-1 || bucketOf(low+1) != i {
			t.Errorf("bucket %d begins after %v: that is in %d, and a little more in %d", i, low, bucketOf(low), bucketOf(low+1))
		}
		if i >= 8 && i < Buckets-1 && boundOf(i+1)-low > low/4 {
			t.Errorf("bucket %d goes from %v to %v", i, low, boundOf(i+1))
		}
	}
	for _, d := range []time.Duration{-time.Hour, 0, 1} {
		if bucketOf(d) != 0 {
			t.Errorf("%v is in bucket %d", d, bucketOf(d))
		}
	}
	if bucketOf(time.Hour) != Buckets-1 {
		t.Errorf("an hour is in bucket %d", bucketOf(time.Hour))
	}
}

// The p99 of a hundred durations is one of them.
func TestSlowest(t *testing.T) {
	var d Durations
	for range 99 {
		d.Observe(time.Millisecond)
	}
	before := d.Counts()
	d.Observe(time.Second)
	all := d.Counts()
	if s := all.Slowest(100); s < 800*time.Millisecond || s > time.Second {
		t.Errorf("the slowest of a hundred took %v", s)
	}
	if s := all.Slowest(2); s < 800*time.Microsecond || s > time.Millisecond {
		t.Errorf("the slower half took %v", s)
	}
	last := all.Since(before)
	if last.Total() != 1 || last.Mean() != time.Second {
		t.Errorf("%d came last, %v on average", last.Total(), last.Mean())
	}
	if again := CountsOf(all.Sum, all.Trimmed()); again != all {
		t.Errorf("%v", again)
	}
	if none := (&Counts{}); none.Slowest(100) != 0 || none.Mean() != 0 || len(none.Trimmed()) != 0 {
		t.Error("nothing took some time")
	}
}

func BenchmarkObserve(b *testing.B) {
	var d Durations
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for i := time.Duration(0); p.Next(); i++ {
			d.Observe(i * 100)
		}
	})
}
