package fuse

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// mapPrelude gives a Python program mmap(2) without the duplicate descriptor that its own module keeps, and pause.
const mapPrelude = `import ctypes, os, sys
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
def mmap(fd, size, at=0):
    MAP_SHARED, MAP_FIXED = 0x1, 0x10
    return libc.mmap(ctypes.c_void_p(at), ctypes.c_size_t(size), 3, MAP_SHARED | (at and MAP_FIXED), fd, ctypes.c_long(0))
def pause():
    print(flush=True)
    sys.stdin.readline()
`

// pausedProgram is a Python program that runs in the first mount and stops at each pause().
type pausedProgram struct {
	r   *testMount
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// runToPause starts a program and waits for its first pause. The program runs to its end when the test ends.
func (r *testMount) runToPause(script string) *pausedProgram {
	r.Helper()
	needs.Programs(r.T, "python3")
	c := exec.Command("python3", "-ISc", mapPrelude+script)
	r.enter(c)
	c.Stderr = r.log
	in, out := r.startPiped(c)
	r.Cleanup(func() {
		in.Close()
		r.ok(c.Wait())
	})
	p := &pausedProgram{r, c, in, bufio.NewReader(out)}
	p.awaitPause()
	return p
}

func (p *pausedProgram) resume() {
	p.r.Helper()
	_, err := io.WriteString(p.in, "\n")
	p.r.ok(err)
}

func (p *pausedProgram) awaitPause() {
	p.r.Helper()
	_, err := p.out.ReadString('\n')
	p.r.ok(err)
}

// TestTruncateDuringMmap: truncate(2) returns while a process that may have the file mapped holds its memory lock and
// waits for writeback. The handler read /proc/PID/maps, which needs that lock, and the kernel suspends the file's
// writeback until the handler returns. Here the test suspends the writeback of a second file, to fix the order.
func TestTruncateDuringMmap(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t)
	r.sh(`echo old > f; echo old > g`)
	p := r.runToPause(`
f, g = os.open('f', os.O_RDWR), os.open('g', os.O_RDWR)
mmap(f, 4)
at = mmap(g, 4)
ctypes.memset(at, 1, 1)
pause()
mmap(g, 4, at)`)
	r.ok(r.succeed("f", "new\n"))
	g := r.version("g")
	defer r.block(func(c memcluster.Call) bool { return c.Inode == g })()
	p.resume()
	r.eventually("mmap(2) waits", func() bool {
		if r.m.fs.kernel.writesLate() { // only its writeback does
			return r.m.fs.requests.anyActive(func(q *request) bool { return q.writesBack != 0 })
		}
		call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", p.cmd.Process.Pid))
		return strings.HasPrefix(string(call), fmt.Sprint(unix.SYS_MMAP, " "))
	})
	done := make(chan error, 1)
	go func() { done <- os.Truncate(r.path("f"), 2) }()
	r.eventually("truncate(2) returns", func() bool { return len(done) > 0 })
	r.ok(<-done)
}

// TestCloseWhileMapped: close(2) publishes a changeable file that the program still has mapped, and the end of the
// mapping publishes what was written later.
func TestCloseWhileMapped(t *testing.T) {
	r := newChangeable(t)
	r.ok(r.succeed("f", "...."))
	p := r.runToPause(`
fd = os.open('f', os.O_RDWR)
at = mmap(fd, 4)
ctypes.memmove(at, b'm', 1)
os.pwrite(fd, b'w', 1)
os.close(fd)
pause()
ctypes.memmove(at + 2, b'l', 1)`)
	r.reads("f", "mw..")
	p.resume()
	r.eventually("the later write is published", func() bool {
		got, _ := os.ReadFile(r.other("f"))
		return string(got) == "mwl."
	})
}

// TestTimeSetWhileMapped: a time set by futimens(3) survives the writeback of pages that were changed before it.
// Pages that are changed after it update the time.
func TestTimeSetWhileMapped(t *testing.T) {
	for _, r := range []*testMount{newTestMount(t), newChangeable(t)} {
		r.runToPause(`
for name in 'before', 'after':
    fd = os.open(name, os.O_RDWR | os.O_CREAT)
    os.write(fd, b'....')
    at = mmap(fd, 4)
    ctypes.memmove(at, b'b', 1)
    os.utime(fd, (1000, 1000))
    if name == 'after':
        ctypes.memmove(at + 1, b'a', 1)
    libc.munmap(ctypes.c_void_p(at), 4)
    os.close(fd)
    assert (os.stat(name).st_mtime == 1000) == (name == 'before'), name
pause()`)
		r.reads("before", "b...")
		r.reads("after", "ba..")
		r.hasAttr("before", "%Y", "1000")
	}
}

// allHoles is a client whose files consist of one hole.
type allHoles struct{ *memcluster.Hooked }

func (c allHoles) Stat(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	a, err := c.Hooked.Stat(ctx, id)
	a.Holes = []client.Hole{{Size: a.Size}}
	return a, err
}

// TestMappedHoleIsData: SEEK_DATA and st_blocks do not hide what a mapping has written into a hole while the pages are
// still in the kernel. cp and tar copied zeros.
func TestMappedHoleIsData(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.Client = allHoles{hooked(c)} })
	r.ok(r.succeed("f", string(make([]byte, 8<<10))))
	fd := int(r.open("f", os.O_RDONLY).Fd())
	_, err := unix.Seek(fd, 0, unix.SEEK_DATA)
	r.errno("SEEK_DATA in a hole", err, unix.ENXIO)
	r.runToPause(`
ctypes.memmove(mmap(os.open('f', os.O_RDWR), 4), b'm', 1)
pause()`)
	if off, err := unix.Seek(fd, 0, unix.SEEK_DATA); off != 0 || err != nil {
		t.Errorf("SEEK_DATA: %d, %v; want 0", off, err)
	}
	var st unix.Statx_t
	r.ok(unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BLOCKS, &st))
	if st.Blocks == 0 {
		t.Error("st_blocks is 0")
	}
}
