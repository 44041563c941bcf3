package fuse

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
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
	tool(r.T, "python3", "python3")
	c := exec.Command("python3", "-ISc", mapPrelude+script)
	r.enter(c)
	c.Stderr = r.log
	in, err := c.StdinPipe()
	r.ok(err)
	out, err := c.StdoutPipe()
	r.ok(err)
	r.ok(c.Start())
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

// draftOf returns the draft of a file that is open on the first mount.
func (r *testMount) draftOf(name string) *draft {
	r.Helper()
	var st unix.Stat_t
	r.ok(unix.Stat(r.path(name), &st))
	return r.m.fs.drafts.node(r.m.fs.inode(st.Ino))
}

// TestTruncateDuringMmap: truncate(2) returns while a process that may have the file mapped holds its memory lock and
// waits for writeback. The handler read /proc/PID/maps, which needs that lock, and the kernel suspends the file's
// writeback until the handler returns. Here the test suspends the writeback of a second file, to fix the order.
func TestTruncateDuringMmap(t *testing.T) {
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
	g := r.draftOf("g")
	g.io.Lock()
	defer g.io.Unlock()
	p.resume()
	r.eventually("mmap(2) waits", func() bool { return callOf(uint32(p.cmd.Process.Pid)) == unix.SYS_MMAP })
	done := make(chan error, 1)
	go func() { done <- os.Truncate(r.path("f"), 2) }()
	r.eventually("truncate(2) returns", func() bool { return len(done) > 0 })
	r.ok(<-done)
}
