package fileread

import (
	"math/bits"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Limits of the detection of sequential reads.
const (
	maxRuns    = 64       // of one reader, whose threads may each stream a part of the file
	staleAfter = 64 << 20 // bytes read elsewhere in the file after which a run has ended
	maxReorder = 8 << 20  // bytes of reads that may overtake an earlier one
	gapShare   = 16       // a read continues a run across a gap of one part in so many of its size
	runReads   = 3        // reads of a run that start read-ahead
)

// Limits of the window, which is how far a run is read ahead.
const (
	maxWindow       = 16 << 20  // bytes: about 10 ms of a fast network; see also run.extension
	announcedWindow = 8 << 20   // bytes, from the start, if the reader is known to read on
	cheapWindow     = 256 << 10 // bytes that cost less than the round trips of small reads
	// partShare bounds the window to one part in so many of a run that begins within the file. Such a run is often a
	// column or a tensor, and what is fetched beyond its end is wasted.
	partShare = 4
	partGrace = 4 << 20 // bytes of such a run that don't count, since the kernel reads beyond its end too

	// A slow run gets what it reads in windowTime. More would only wait in front of other reads.
	windowTime = 2 * time.Second
	slowWindow = 2 * chunkSize // bytes that it gets in any case
)

// run is a range of a file that has been read without gaps.
type run struct {
	start, end int64
	fetched    int64 // where its read-ahead ends; at least end
	reads      int
	extension  int64 // of maxWindow, since its reads have had to wait
	announced  bool
	began      time.Time
	used       time.Time // when its last read began
	seen       int64     // runs.total at its last read
}

func (r *run) length() int64 { return r.end - r.start }

// overtook reports whether r may consist of reads that belong to an earlier run, and have arrived too soon.
func (r *run) overtook(earlier *run) bool {
	return r.start >= earlier.end && r.end <= earlier.end+maxReorder
}

// window returns how many bytes are worth fetching beyond the end of the run.
func (r *run) window() int64 {
	window := r.length()
	switch {
	case r.announced:
		window += announcedWindow
	case r.reads < runReads:
		return 0
	case r.start > 0:
		window = max((window-partGrace)/partShare, min(window, cheapWindow))
	}
	if age := time.Since(r.began); age > windowTime {
		rate := float64(r.length()) / age.Seconds()
		window = min(window, max(int64(rate*windowTime.Seconds()), slowWindow))
	}
	return min(max(window, eggs.PageSize), maxWindow+r.extension)
}

// horizon returns the offset up to which the run is fetched after a read of n bytes. It advances in aligned steps that
// grow with the window, so that requests are few and don't straddle cells.
func (r *run) horizon(n int64) int64 {
	window := r.window()
	if window < n { // it would only split the next read
		return r.end
	}
	step := min(int64(1)<<(bits.Len64(uint64(window))-1), chunkSize)
	return (r.end + window) / step * step
}

// runs are the recent runs of one reader.
type runs struct {
	list  []*run // the least recently read first
	total int64  // bytes of all reads
}

// begin adds an empty run.
func (s *runs) begin(off int64) *run {
	if len(s.list) == maxRuns {
		s.list = slices.Delete(s.list, 0, 1)
	}
	r := &run{start: off, end: off, fetched: off, began: time.Now(), seen: s.total}
	s.list = append(s.list, r)
	return r
}

// continuedBy returns the run that a read extends, or nil.
func (s *runs) continuedBy(off, n int64) *run {
	gap := max(n/gapShare, eggs.PageSize-1)
	for _, r := range slices.Backward(s.list) {
		if r.start <= off && off <= r.end+gap && r.end < off+n {
			return r
		}
	}
	return nil
}

// record adds n bytes at off to their run, and returns it. The caller counts the read.
func (s *runs) record(off, n int64) *run {
	r := s.continuedBy(off, n)
	if r == nil {
		r = s.begin(off)
	}
	s.total += n
	r.end = off + n
	r.used, r.seen = time.Now(), s.total
	s.list = slices.DeleteFunc(s.list, func(other *run) bool { return other == r || s.total-other.seen > staleAfter })
	// A program that reads backwards forms no run. But the second read of a file often overtakes the first.
	continued := r.start < off
	for more := continued || off == 0; more; more = continued {
		i := slices.IndexFunc(s.list, func(next *run) bool { return next.start == r.end && next.overtook(r) })
		if i < 0 {
			break
		}
		next := s.list[i]
		r.end, r.fetched = next.end, max(r.fetched, next.fetched)
		r.reads += next.reads
		s.list = slices.Delete(s.list, i, i+1)
	}
	r.fetched = max(r.fetched, r.end)
	s.list = append(s.list, r)
	return r
}

// expire ends the runs that have not been read since that time, except for the latest one.
func (s *runs) expire(before time.Time) {
	for len(s.list) > 1 && s.list[0].used.Before(before) {
		s.list = slices.Delete(s.list, 0, 1)
	}
}

// need reports whether some run has yet to read a part of [from, to).
func (s *runs) need(from, to int64) bool {
	return slices.ContainsFunc(s.list, func(r *run) bool { return r.end < to && from < r.fetched })
}
