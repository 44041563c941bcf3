package segment

import (
	"cmp"
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// heapWithoutPages leaves out the cached pages of runs, whose number is fixed.
func (r *rig) heapWithoutPages() int64 {
	r.Wait()
	for i := range r.options.Cache.pages {
		r.options.Cache.pages[i].Store(nil)
	}
	return heapBytes()
}

// TestScale: many blocks take few files and no more memory than few, a start reads little of them, and their space
// comes back. `make bench SUITE=small-blocks` runs it with a million blocks of one page.
func TestScale(t *testing.T) {
	needs.Time(t)
	n, err := strconv.Atoi(cmp.Or(os.Getenv("SEGMENT_BLOCKS"), "2000"))
	require.NoError(t, err)
	r, empty := newRig(t, Options{}), heapBytes()
	checkMemory := func(when string) {
		const limit = 8 << 20 // the memtable and the footer
		heap := r.heapWithoutPages() - empty
		if t.Logf("%s: %d KiB of heap", when, heap>>10); heap > limit {
			t.Errorf("more than %d KiB", limit>>10)
		}
	}
	for part := range 4 {
		r.putMany(1+part*n/4, 1+(part+1)*n/4)
		checkMemory(strconv.Itoa((part+1)*n/4) + " blocks")
	}
	full := r.allocated("*/*")
	t.Logf("%d files, %d MiB, of which the index has %d KiB", len(r.files("*/*")), full>>20, r.allocated("index/*")>>10)
	if len(r.files("*/*")) > 20+n/5000 || full > int64(n)*(2*pageSize+200)+4<<20 {
		t.Error("too many files or bytes")
	}
	for _, how := range []string{"a kill", "a stop", "the loss of the index"} {
		if r.stop(how != "a kill"); how == "the loss of the index" {
			r.removeIndex()
		}
		begin := time.Now()
		r.open()
		r.Wait()
		reads := r.dir.Calls().Reads
		t.Logf("start after %s: %v, %d reads", how, time.Since(begin), reads)
		if limit := 2*maxPages/scanPages + n/20; r.Blocks() != int64(n) || reads > uint64(limit) {
			t.Fatalf("%d blocks; at most %d reads are expected", r.Blocks(), limit)
		}
		for i := 1; i <= n; i += 97 {
			require.NoError(t, r.get(i, 1))
		}
		checkMemory("after the start")
	}
	for first := range 2 {
		for i := 1 + first; i <= n; i += 2 {
			require.NoError(t, r.Erase(block(i)))
		}
		r.idle()
		left := r.allocated("*/*")
		t.Logf("%d blocks left: %d KiB", r.Blocks(), left>>10)
		if limit := []int64{full * 53 / 100, 2 * pageSize}[first]; left > limit { // manifest and lengths
			t.Errorf("more than %d KiB", limit>>10)
		}
		checkMemory("after erasing")
	}
}
