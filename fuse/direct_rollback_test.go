package fuse

import (
	"bytes"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// tooFar is an offset at which a write is refused with EFBIG, since it would leave too large a hole.
const tooFar = 2 << 40

// writeFromUnmapped is a pwrite(2) that fails with EFAULT before the kernel sends a request.
func writeFromUnmapped(f *os.File, off int64) error {
	_, _, errno := unix.Syscall6(unix.SYS_PWRITE64, f.Fd(), 4096, 4096, uintptr(off), 0, 0)
	return errno
}

// TestRefusedDirectWriteTruncatesNothing: the kernel follows a failed O_DIRECT write by a truncation to the size that
// it has cached. The mount took that for the program's, and cut off the part that another mount had synced and closed.
func TestRefusedDirectWriteTruncatesNothing(t *testing.T) {
	part := bytes.Repeat([]byte("x"), 8192)
	pwrite := func(f *os.File) error { _, err := f.WriteAt(part, tooFar); return err }
	for _, c := range []struct {
		name  string
		flags int
		write func(*os.File) error
		want  syscall.Errno
	}{
		{"the mount refuses it", unix.O_DIRECT, pwrite, syscall.EFBIG},
		{"the kernel refuses it", unix.O_DIRECT, func(f *os.File) error { return writeFromUnmapped(f, mib) }, syscall.EFAULT},
		{"fcntl has set O_DIRECT", 0, func(f *os.File) error {
			if _, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT); err != nil {
				return err
			}
			return pwrite(f)
		}, syscall.EFBIG},
	} {
		t.Run(c.name, func(t *testing.T) {
			runtime.LockOSThread() // the program's truncation comes from the thread of the write
			defer runtime.UnlockOSThread()
			r := newChangeable(t)
			hasSize := func(want int) {
				t.Helper()
				got, err := os.ReadFile(r.other("f"))
				if r.ok(err); len(got) != want {
					t.Fatalf("the file has %d bytes, want %d", len(got), want)
				}
			}
			f := r.open("f", os.O_WRONLY|os.O_CREATE|c.flags)
			r.write(f, string(part))
			r.ok(f.Sync())
			other, err := os.OpenFile(r.other("f"), os.O_WRONLY, 0)
			r.ok(err)
			_, err = other.WriteAt(part, int64(len(part)))
			r.ok(err)
			r.ok(other.Close())

			r.errno("the write", c.write(f), c.want)
			r.ok(f.Sync())
			hasSize(2 * len(part))

			r.ok(f.Truncate(int64(len(part))))
			r.ok(f.Sync())
			hasSize(len(part))
		})
	}
}

// TestRefusedRingWriteTruncatesNothing: recent kernels do the same after an asynchronous write through a handle that
// bypasses the page cache, also without O_DIRECT.
func TestRefusedRingWriteTruncatesNothing(t *testing.T) {
	newChangeable(t, withDirectIO).python(ringProgram + `
for name, flags in ("bypass", 0), ("direct", os.O_DIRECT):
    other, part = os.environ["O"] + "/" + name, b"x" * 8192
    w = os.open(name, os.O_WRONLY | os.O_CREAT | flags)
    os.write(w, part); os.fsync(w)
    with open(other, "r+b") as f: f.seek(len(part)); f.write(part)
    assert ring(WRITE, w, bytearray(part), 2 << 40) == -errno.EFBIG
    os.fsync(w)
    assert open(other, "rb").read() == 2 * part, name
    os.ftruncate(w, 5); os.close(w)
    assert open(other, "rb").read() == part[:5], name
`)
}

// TestTruncateBesideRefusedDirectWrites: each ftruncate(2) takes effect while another thread's writes fail.
func TestTruncateBesideRefusedDirectWrites(t *testing.T) {
	r := newChangeable(t)
	f := r.open("f", os.O_RDWR|os.O_CREATE|unix.O_DIRECT)
	var stop atomic.Bool
	var refusals atomic.Int64
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	writer.Go(func() {
		for !stop.Load() {
			if _, err := unix.Pwrite(int(f.Fd()), []byte("x"), tooFar); err != unix.EFBIG {
				t.Errorf("the write: %v, want EFBIG", err)
			}
			refusals.Add(1)
		}
	})
	for i := int64(0); i < 100 || refusals.Load() < 100; i++ {
		size := 1 + i%2*4096
		r.ok(f.Truncate(size))
		info, err := f.Stat()
		if r.ok(err); info.Size() != size {
			t.Fatalf("after a truncation to %d bytes the file has %d", size, info.Size())
		}
	}
}

// TestRollbackOfHiddenCaller: without the thread's system call, only the first truncation after a failed direct write is
// refused.
func TestRollbackOfHiddenCaller(t *testing.T) {
	const hidden, otherThread = 0, 1
	expect := func(g *rollbackGuard, when string, want gofuse.Status) {
		t.Helper()
		if got := g.checkTruncation(hidden); got != want {
			t.Errorf("a truncation %s: %v, want %v", when, got, want)
		}
	}
	g := newRollbackGuard(unix.O_WRONLY|unix.O_DIRECT, false)
	expect(g, "before any write", gofuse.OK)
	g.beginWrite(hidden, unix.O_DIRECT)
	expect(g, "after a failed direct write", gofuse.EAGAIN)
	expect(g, "after the kernel's", gofuse.OK)
	g.beginWrite(hidden, unix.O_DIRECT)
	g.succeeded()
	expect(g, "after a successful write", gofuse.OK)
	g.beginWrite(hidden, 0)
	expect(g, "after a failed buffered write", gofuse.OK)
	g.beginWrite(otherThread, unix.O_DIRECT)
	expect(g, "after another thread's failed write", gofuse.OK)
}
