package erasure

import (
	"math/bits"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/machine"
)

// Buffer is memory from a pool. For a span, fresh memory costs more in page faults than everything else that
// is done with it.
type Buffer struct {
	Bytes []byte // of the requested length; holds what its last user left
	used  time.Time

	others atomic.Int32 // users beside the first
}

// Share adds a user, who must call Release too. While a buffer is shared, nobody may change Bytes or its content.
func (b *Buffer) Share() *Buffer {
	b.others.Add(1)
	return b
}

// Shared reports whether the buffer has several users. A nil Buffer has none.
func (b *Buffer) Shared() bool { return b != nil && b.others.Load() > 0 }

// pools hold buffers by capacity: four steps for each power of two, so that at
// most a fifth of a buffer is idle.
var pools [256]sync.Pool

// bufferClass returns the class that serves n bytes, and its capacity.
func bufferClass(n int) (class, capacity int) {
	const least = 4096 // bytes; below this a pool saves nothing
	n = max(n, least)
	shift := max(bits.Len(uint(n-1))-3, 0) // the three highest bits give the step
	steps := (n + 1<<shift - 1) >> shift
	return shift<<2 | (steps-1)&3, steps << shift
}

// Large buffers stay until nobody has used them for a while. A sync.Pool loses its buffers at each second garbage
// collection, which a stream of large spans brings about all the time.
const largeBuffer = 1 << 20 // bytes; from here on

// Idle buffers are halved down to leastHalf bytes, as spans are when more streams begin. Halves are never joined. A
// smaller one might live long, and keep its whole allocation from the garbage collector.
const leastHalf = 8 << 20

var large = struct {
	mu    sync.Mutex
	idle  []*Buffer // by when they were used, the last one last
	bytes int
	limit int // of bytes
}{limit: machine.LeastIdleBytes}

// KeepIdle sets how many bytes of large buffers the process keeps for the next user.
func KeepIdle(bytes int64) {
	large.mu.Lock()
	defer large.mu.Unlock()
	large.limit = int(bytes)
}

func takeLarge(capacity int) *Buffer {
	large.mu.Lock()
	defer large.mu.Unlock()
	for i, b := range slices.Backward(large.idle) {
		if cap(b.Bytes) == capacity {
			large.idle = slices.Delete(large.idle, i, i+1)
			large.bytes -= capacity
			return b
		}
	}
	return nil
}

// takeOrHalve returns an idle buffer, or a half or a quarter of one, or nil. The rest stays idle.
func takeOrHalve(capacity int) *Buffer {
	if b := takeLarge(capacity); b != nil || capacity < leastHalf || capacity > eggs.MaxSpan {
		return b
	}
	whole := takeOrHalve(2 * capacity)
	if whole == nil {
		return nil
	}
	(&Buffer{Bytes: whole.Bytes[capacity : 2*capacity]}).keepLarge()
	return &Buffer{Bytes: whole.Bytes[:capacity:capacity]}
}

func (b *Buffer) keepLarge() {
	b.used = time.Now()
	large.mu.Lock()
	large.idle = append(large.idle, b)
	large.bytes += cap(b.Bytes)
	limit := large.limit
	large.mu.Unlock()
	TrimIdle(int64(limit))
}

// TrimIdle frees the oldest large buffers, until at most so many bytes are idle.
func TrimIdle(bytes int64) {
	freeOldest(func(*Buffer) bool { return int64(large.bytes) > bytes })
}

// freeOldest frees large buffers as long as the oldest one is unwanted, which is asked with large.mu held. Their pages
// return to the kernel at once, since the garbage collector may run only after others have been allocated.
func freeOldest(unwanted func(oldest *Buffer) bool) {
	for {
		large.mu.Lock()
		if len(large.idle) == 0 || !unwanted(large.idle[0]) {
			large.mu.Unlock()
			return
		}
		b := large.idle[0]
		large.idle = slices.Delete(large.idle, 0, 1)
		large.bytes -= cap(b.Bytes)
		large.mu.Unlock()
		freePages(b.Bytes[:cap(b.Bytes)])
	}
}

// adviseHugePages calls madvise(2) for all huge pages that b touches, with advice that changes no content. A buffer may
// be smaller than such a page. Each small page costs a fault, and a lookup whenever the kernel copies from it to FUSE.
func adviseHugePages(b []byte, advice uintptr) {
	const page = 2 << 20
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	from, to := at/page*page, (at+uintptr(len(b))+page-1)/page*page
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, advice) // a failure costs only time
}

// freePages returns the whole pages within b to the kernel.
func freePages(b []byte) {
	adviseHugePages(b, unix.MADV_NOHUGEPAGE) // otherwise khugepaged refills them around any object that is alive
	page := os.Getpagesize()
	first := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % uintptr(page))
	if whole := (len(b) - first) / page * page; whole > 0 {
		_ = unix.Madvise(b[first:][:whole], unix.MADV_DONTNEED) // a failure costs only memory
	}
}

// FreeIdle frees the large buffers that nobody has used since that time.
func FreeIdle(since time.Time) {
	freeOldest(func(oldest *Buffer) bool { return oldest.used.Before(since) })
}

// NewBuffer returns a buffer of n bytes.
func NewBuffer(n int) *Buffer {
	class, capacity := bufferClass(n)
	if capacity >= largeBuffer {
		if b := takeOrHalve(capacity); b != nil {
			b.Bytes = b.Bytes[:n]
			return b
		}
		b := make([]byte, n, capacity)
		adviseHugePages(b[:capacity], unix.MADV_HUGEPAGE)
		return &Buffer{Bytes: b}
	}
	if b, ok := pools[class].Get().(*Buffer); ok {
		b.Bytes = b.Bytes[:n]
		return b
	}
	return &Buffer{Bytes: make([]byte, n, capacity)}
}

// Release returns the buffer to the pool, unless it has other users. The caller must not use its bytes any more. A nil
// Buffer may be released, too.
func (b *Buffer) Release() {
	if b == nil || b.others.Add(-1) >= 0 {
		return
	}
	b.others.Store(0)
	class, capacity := bufferClass(cap(b.Bytes))
	switch {
	case capacity != cap(b.Bytes):
	case capacity >= largeBuffer:
		b.keepLarge()
	default:
		pools[class].Put(b)
	}
}
