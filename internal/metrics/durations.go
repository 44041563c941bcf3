package metrics

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Buckets is how many buckets durations have: four in each doubling, up to a minute. One is at most a quarter wider
// than the value that it stands for.
const Buckets = 104

// Durations counts how long things took. An observation costs two atomic additions. The zero value is ready.
type Durations struct {
	counts [Buckets]atomic.Uint64
	sum    atomic.Int64 // ns
}

// Observe adds one duration.
func (d *Durations) Observe(took time.Duration) {
	d.counts[bucketOf(took)].Add(1)
	d.sum.Add(int64(took))
}

// bucketOf returns the bucket of a duration: those up to 4 µs have one each.
func bucketOf(took time.Duration) int {
	v := uint64(max(took-1, 0)) / uint64(time.Microsecond) // less 1 ns, so that a whole bound is in the bucket below it
	if v < 4 {
		return int(v)
	}
	e := bits.Len64(v)
	return min((e-2)*4+int(v>>(e-3)&3), Buckets-1)
}

// boundOf returns the duration from which on, exclusively, a bucket counts.
func boundOf(bucket int) time.Duration {
	if bucket < 4 {
		return time.Duration(bucket) * time.Microsecond
	}
	return time.Duration(4+bucket%4) << (bucket/4 - 1) * time.Microsecond
}

// Counts are what Durations holds at one time.
type Counts struct {
	Sum time.Duration
	In  [Buckets]uint64 // by bucket
}

// Add adds what d holds to c.
func (d *Durations) Add(c *Counts) {
	c.Sum += time.Duration(d.sum.Load())
	for i := range d.counts {
		c.In[i] += d.counts[i].Load()
	}
}

// Counts returns what d holds.
func (d *Durations) Counts() (c Counts) {
	d.Add(&c)
	return c
}

// Since returns what came after an earlier state.
func (c Counts) Since(earlier Counts) Counts {
	c.Sum -= earlier.Sum
	for i := range c.In {
		c.In[i] -= earlier.In[i]
	}
	return c
}

// Total returns how many there are.
func (c *Counts) Total() (n uint64) {
	for _, x := range c.In {
		n += x
	}
	return n
}

// Mean returns the average, 0 without any.
func (c *Counts) Mean() time.Duration {
	if n := c.Total(); n > 0 {
		return c.Sum / time.Duration(n)
	}
	return 0
}

// Slowest returns the percentile that one duration in part exceeds: p99 for 100. It is 0 without any.
func (c *Counts) Slowest(part uint64) time.Duration {
	left := (c.Total() + part - 1) / part
	for i := Buckets - 1; i >= 0 && left > 0; i-- {
		if c.In[i] >= left {
			return boundOf(i)
		}
		left -= c.In[i]
	}
	return 0
}

// Trimmed returns the counts without the last that are 0, as they travel.
func (c *Counts) Trimmed() []uint64 {
	n := Buckets
	for n > 0 && c.In[n-1] == 0 {
		n--
	}
	return c.In[:n]
}

// CountsOf returns what Trimmed gave.
func CountsOf(sum time.Duration, trimmed []uint64) Counts {
	c := Counts{Sum: sum}
	copy(c.In[:], trimmed)
	return c
}

// The histograms that Prometheus gets have bounds from 128 µs to 34 s, each twice the one before.
const (
	firstBound = 24
	lastBound  = 96
)

// Cumulative returns how many durations there are up to each bound, in seconds, and in all.
func (c *Counts) Cumulative() (upTo map[float64]uint64, total uint64) {
	upTo = map[float64]uint64{}
	for i, n := range c.In {
		if i >= firstBound && i <= lastBound && i%4 == 0 {
			upTo[boundOf(i).Seconds()] = total
		}
		total += n
	}
	return upTo, total
}
