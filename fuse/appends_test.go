package fuse

import "testing"

// TestAppendsStayWhole: another mount's line lands inside no call, wherever the kernel divides that. Each line of the
// first mount consists of one letter, and the second mount publishes and reads its own in between.
func TestAppendsStayWhole(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	// The second half of absent lies in a page that is not resident. Linux 6.16 ends a cached request there.
	const prelude = `
import tempfile
source = tempfile.TemporaryFile(); source.write(b"A" * (8192 + 49) + b"\n"); source.flush()
pages = mmap.mmap(source.fileno(), 0, prot=mmap.PROT_READ)
def absent():
    pages[8191]; pages.madvise(mmap.MADV_DONTNEED, 8192, 50)
    return memoryview(pages)[8142:]
def line(size): return bytearray(b"A" * (size - 1) + b"\n")
def check(flags, size, append, rounds):
    os.close(os.open("log", os.O_WRONLY | os.O_CREAT | os.O_TRUNC))
    child = os.fork()
    if not child:
        other = os.environ["O"] + "/log"
        while not os.path.exists("stop"):
            with open(other, "ab") as f: f.write(b"B\n")
            open(other, "rb").close()
        os._exit(0)
    log, calls = os.open("log", flags | os.O_APPEND), 0
    try:
        while os.path.getsize(os.environ["O"] + "/log") == 0: pass
        for calls in range(1, rounds + 1): assert append(log) == size
    finally:
        os.close(log); open("stop", "w").close(); os.waitpid(child, 0)
    lines = open("log", "rb").read().splitlines(True)
    assert lines.count(line(size)) == calls and set(lines) == {b"B\n", bytes(line(size))}, sorted({len(x) for x in lines})
`
	for name, program := range map[string]string{
		"not resident":           `check(os.O_WRONLY, 100, lambda f: os.write(f, absent()), 3000)`,
		"not resident, cached":   `check(os.O_RDWR, 100, lambda f: os.write(f, absent()), 1000)`,
		"writev, cached":         `check(os.O_RDWR, 101, lambda f: os.writev(f, [b"A", absent()]), 1000)`,
		"writev of 1,000 parts":  `check(os.O_WRONLY, 2000, lambda f: os.writev(f, [b"AA"] * 999 + [b"A\n"]), 500)`,
		"3 MiB":                  `check(os.O_WRONLY, 3 << 20, lambda f: os.write(f, line(3 << 20)), 4)`,
		"3 MiB with RWF_DSYNC":   `check(os.O_WRONLY, 3 << 20, lambda f: os.pwritev(f, [line(3 << 20)], -1, os.RWF_DSYNC), 3)`,
		"io_uring":               ringProgram + `check(os.O_WRONLY, 5000, lambda f: ring(WRITE, f, line(5000), -1), 500)`,
		"io_uring, 3 MiB a call": ringProgram + `check(os.O_WRONLY, 3 << 20, lambda f: ring(WRITE, f, line(3 << 20), -1), 3)`,
	} {
		t.Run(name, func(t *testing.T) { newChangeable(t).python(prelude + program) })
	}
}

// TestAppendsAreFollowed: `tail -f` on a mount that appends beside another one reads each line once. The second mount
// begins after the reader has seen unpublished lines.
func TestAppendsAreFollowed(t *testing.T) {
	newChangeable(t).python(`
here, there = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), None
os.write(here, b"first\n"); os.fsync(here)
reader, seen = os.open("log", os.O_RDONLY), b""
for i in range(100):
    os.write(here, b"here %d\n" % i)
    seen += os.read(reader, 1 << 16)
    there = there or os.open(os.environ["O"] + "/log", os.O_WRONLY | os.O_APPEND)
    os.write(there, b"there %d\n" % i)
    if i % 3 == 0: os.fsync(there)
os.close(here); os.close(there)
os.fstat(reader)  # as tail does; on Linux 6.1 a read alone finds the new lines one call later
seen += os.read(reader, 1 << 16)
log = open(os.environ["O"] + "/log", "rb").read()
assert seen == log and log.count(b"\n") == 201, (seen, log)`)
}

// TestAppendsLeaveNoStalePages: a reader's cached last page has zeros where the next append goes.
func TestAppendsLeaveNoStalePages(t *testing.T) {
	newChangeable(t).python(`
w, want = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND), b""
r = os.open("log", os.O_RDONLY)
for i in range(60):
    for part in b"one ", b"%d" % i * 100:
        os.write(w, part); want += part
    if i % 20 == 19:
        want = want[:5]; os.ftruncate(w, 5)
    else:
        assert os.pread(r, 1 << 16, 0) == want, i`)
}
