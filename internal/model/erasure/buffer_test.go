package erasure

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestTrimIdle: trimming frees the oldest idle buffers, and touches neither the others nor those in use.
func TestTrimIdle(t *testing.T) {
	ones := bytes.Repeat([]byte{1}, largeBuffer)
	inUse, old, recent := NewBuffer(largeBuffer), NewBuffer(largeBuffer), NewBuffer(largeBuffer)
	inUse.Share()
	for _, b := range []*Buffer{inUse, old, recent} {
		copy(b.Bytes, ones)
		b.Release()
	}
	TrimIdle(largeBuffer)
	if old.Bytes[largeBuffer/2] != 0 {
		t.Error("the oldest buffer has kept its pages")
	}
	if !bytes.Equal(inUse.Bytes, ones) || !bytes.Equal(recent.Bytes, ones) {
		t.Error("another buffer has changed")
	}
	if takeLarge(largeBuffer) != recent || takeLarge(largeBuffer) != nil {
		t.Error("the pool should hold only the most recent buffer")
	}
}

// TestHalves: the spans of four streams and their parity fit into the memory that one stream has left.
func TestHalves(t *testing.T) {
	TrimIdle(0)
	defer TrimIdle(0)
	whole := NewBuffer(4 * leastHalf)
	for i := range 4 {
		whole.Bytes[i*leastHalf] = 1
	}
	whole.Release()
	for _, n := range []int{leastHalf, 2*leastHalf - 1, leastHalf} {
		if b := NewBuffer(n); b.Bytes[0] != 1 || len(b.Bytes) != n || cap(b.Bytes) > n+1 {
			t.Errorf("%d bytes are fresh memory, or have the length %d and the capacity %d", n, len(b.Bytes), cap(b.Bytes))
		}
	}
	if large.bytes != 0 || len(large.idle) != 0 {
		t.Errorf("%d bytes are still idle", large.bytes)
	}
}

// TestBuffersDoNotOverlap: an overlap, or pages that are freed while in use, would corrupt a file before its checksums
// exist. Each user marks the pages at both ends of each MiB of its capacity.
func TestBuffersDoNotOverlap(t *testing.T) {
	needs.Time(t)
	defer TrimIdle(0)
	marks := func(b *Buffer) (at []*byte) {
		for part := range slices.Chunk(b.Bytes[:cap(b.Bytes)], 1<<20) {
			at = append(at, &part[0], &part[len(part)-1])
		}
		return at
	}
	var wg sync.WaitGroup
	for user := range byte(4) {
		random := seed.Rand(t, uint64(user))
		wg.Go(func() {
			for range 50 {
				b := NewBuffer((4+random.IntN(2))<<(19+random.IntN(5)) - random.IntN(1000))
				for _, p := range marks(b) {
					*p = user + 1
				}
				if random.IntN(20) == 0 {
					TrimIdle(random.Int64N(64 << 20))
				}
				runtime.Gosched()
				if slices.ContainsFunc(marks(b), func(p *byte) bool { return *p != user+1 }) {
					t.Errorf("a buffer of %d bytes was overwritten", len(b.Bytes))
				}
				b.Release()
			}
		})
	}
	wg.Wait()
}

// TestFreedBufferLosesItsHugePages: the advice outlived the buffer, so the kernel refilled the memory of a process at
// rest.
func TestFreedBufferLosesItsHugePages(t *testing.T) {
	TrimIdle(0)
	b := NewBuffer(largeBuffer)
	at := uintptr(unsafe.Pointer(&b.Bytes[0]))
	b.Release()
	TrimIdle(0)
	maps, err := os.ReadFile("/proc/self/smaps")
	require.NoError(t, err)
	var from, to uintptr
	for line := range strings.Lines(string(maps)) {
		if first, _, _ := strings.Cut(line, " "); !strings.HasSuffix(first, ":") {
			_, err := fmt.Sscanf(first, "%x-%x", &from, &to)
			require.NoError(t, err)
		} else if first == "VmFlags:" && from <= at && at < to {
			if slices.Contains(strings.Fields(line), "hg") {
				t.Errorf("its mapping has the %s", line)
			}
			return
		}
	}
	t.Error("it is in no mapping")
}
