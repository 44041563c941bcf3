package fuse

import (
	"os"
	"strings"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/internal/testing/needs"
)

func withDirectIO(c *Config) { c.DirectIO = true }

// python runs a program in the first mount. Mappings need a process of their own.
func (r *testMount) python(program string) {
	r.Helper()
	r.sh("python3 -S - <<'END'\nimport mmap, os\n" + program + "\nEND")
}

// bypasses reports whether an open of a file with these flags reads or writes around the page cache.
func (r *testMount) bypasses(name string, flags int) bool {
	r.Helper()
	f, err := os.OpenFile(r.path(name), flags, 0o644)
	r.ok(err)
	defer f.Close()
	page := make([]byte, os.Getpagesize())
	use := func() {
		if flags == os.O_RDONLY {
			_, err = f.ReadAt(page, 0)
		} else {
			_, err = f.Write(page)
		}
		r.ok(err)
	}
	second := f // it finds the page in the cache, or has to ask for it
	if flags != os.O_RDONLY {
		second, err = os.OpenFile(r.path(name), os.O_RDWR, 0) // now: after a synchronous write, it would drop the cache
		r.ok(err)
		defer second.Close()
	}
	use()
	before := r.requestCounts()[opRead]
	_, err = second.ReadAt(page, 0)
	r.ok(err)
	return r.requestCounts()[opRead] > before
}

func TestWhichOpensBypassTheCache(t *testing.T) {
	const create = os.O_CREATE | os.O_TRUNC
	for _, c := range []struct {
		name       string
		change     func(*Config)
		changeable bool
		want       string
	}{
		{"default", func(*Config) {}, false, ""},
		{"changeable", func(*Config) {}, true, "appended"},
		{"direct-io", withDirectIO, false, "new replaced appended read"},
		{"direct-io, changeable", withDirectIO, true, "new replaced appended read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("EGGS_TEST_DIRECT_IO", "")
			r := newTestMount(t, c.change, func(c *Config) { c.Measure = true })
			r.allowChanges(c.changeable)
			r.sh("head -c 64K /dev/urandom | tee $O/replaced >$O/read")
			var got []string
			for _, open := range []struct {
				name  string
				flags int
			}{
				{"new", create | os.O_WRONLY},
				{"replaced", create | os.O_WRONLY},
				{"appended", os.O_CREATE | os.O_WRONLY | os.O_APPEND},
				{"synchronous", create | os.O_WRONLY | os.O_SYNC},
				{"mappable", create | os.O_RDWR},
				{"read", os.O_RDONLY},
			} {
				if r.bypasses(open.name, open.flags) {
					got = append(got, open.name)
				}
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%v bypass the cache, want [%s]", got, c.want)
			}
		})
	}
}

func TestDirectIOLeavesNoStalePages(t *testing.T) {
	r := newTestMount(t, withDirectIO)
	r.python(staleProgram)
	r.sh("rm f")
	r.allowChanges(true)
	r.python(staleProgram)
}

const staleProgram = `
want = bytearray(b"a" * 20000)
w = os.open("f", os.O_WRONLY | os.O_CREAT); os.write(w, want)
def write(p, off):
    os.pwrite(w, p, off); want[off:off + len(p)] = p
def check(what, got): assert got == want, what
def reopened():
    with open("f", "r+b") as f: return f.read()

check("first", reopened())
write(b"b" * 5000, 3000); check("a reader that was closed during the write", reopened())
r = os.open("f", os.O_RDWR); check("second", os.pread(r, 1 << 20, 0))
write(b"c" * 5000, 9000); check("an open reader", os.pread(r, 1 << 20, 0))
write(b"d" * 100, len(want)); check("the last page", os.pread(r, 1 << 20, 0))
private = mmap.mmap(r, 0, mmap.MAP_PRIVATE, mmap.PROT_READ); check("third", private[:])
write(b"e", 0); check("a private mapping", private[:])
private.close(); os.close(r)

rw = os.open("f", os.O_RDWR); shared = mmap.mmap(rw, 0)
for i in range(50):
    shared[i] = want[i] = i
    write(bytes([i]), 100 + i); check("a dirty page", shared[:])
shared.flush(); shared.close(); os.close(rw); os.close(w)
check("another mount", open(os.environ["O"] + "/f", "rb").read())
`

// TestDirectIOShowsNoZeros: a cached reader learned the new size while the last page still lacked the bytes.
func TestDirectIOShowsNoZeros(t *testing.T) {
	newTestMount(t, withDirectIO).python(`
w = os.open("f", os.O_WRONLY | os.O_CREAT); os.write(w, b"x")
r = os.open("f", os.O_RDWR)
if not os.fork():
    for i in range(3000): os.write(w, b"x")
    os._exit(0)
while not os.waitpid(-1, os.WNOHANG)[0]:
    assert b"\0" not in os.pread(r, 4096, 0)`)
}

// TestDirectIOClearsSetID: the kernel leaves that to the mount for a direct write.
func TestDirectIOClearsSetID(t *testing.T) {
	needs.Root(t)
	r := newTestMount(t, withDirectIO)
	got := r.sh(`chmod 777 .; setpriv --reuid 1000 --regid 1000 --clear-groups sh -ec '
		exec 3>f; echo a >&3; chmod 6755 f; stat -c %a f; echo b >&3; stat -c %a f'; stat -c %a $O/f`)
	if want := "6755\n755\n755\n"; got != want {
		t.Errorf("modes %q, want %q", got, want)
	}
}

// TestDirectIOFindsAppends: the kernel does not ask for the size before a direct read.
func TestDirectIOFindsAppends(t *testing.T) {
	newChangeable(t, withDirectIO).python(`
open("log", "w").close()
r = os.open("log", os.O_RDONLY)
for line in b"one\n", b"two\n":
    assert os.read(r, 100) == b""
    with open(os.environ["O"] + "/log", "ab") as f: f.write(line)
    assert os.read(r, 100) == line`)
}

func TestDirectIOMapsAndRuns(t *testing.T) {
	r := newTestMount(t, withDirectIO)
	r.sh("cp /bin/echo echo; test $(./echo runs) = runs; head -c 100000 /dev/urandom >f")
	r.python(`
f = open("f", "rb"); want = open(os.environ["O"] + "/f", "rb").read()
for flags in mmap.MAP_SHARED, mmap.MAP_PRIVATE:
    assert mmap.mmap(f.fileno(), 0, flags, mmap.PROT_READ)[:] == want`)
}

// TestDirectIONeedsMappings: a kernel that could not map the files refuses DirectIO.
func TestDirectIONeedsMappings(t *testing.T) {
	r := newTestMount(t)
	for _, old := range []bool{false, true} {
		c := Config{Client: r.newClient(), Mountpoint: t.TempDir(), DirectIO: true}
		c.test.oldKernel = old
		m, err := Mount(c)
		if err == nil {
			r.ok(m.Unmount())
		}
		if can := !old && r.m.fs.kernel.has(gofuse.CAP_DIRECT_IO_ALLOW_MMAP); can {
			r.ok(err)
		} else if err == nil || !strings.Contains(err.Error(), "shared mappings with --direct-io") {
			t.Errorf("mount: %v", err)
		}
	}
}

// ringProgram defines ring, which has io_uring read or write a buffer and returns the result. The offset -1 is the
// descriptor's position.
const ringProgram = `
import ctypes, errno, struct
libc, params = ctypes.CDLL(None), ctypes.create_string_buffer(120)
fd = libc.syscall(425, 1, params)
if fd < 0: raise SystemExit # the kernel has no io_uring, or forbids it
sq_tail, cq_head, cqes = (struct.unpack_from("I", params, at)[0] for at in (44, 80, 100))
rings, entry = mmap.mmap(fd, cqes + 32), mmap.mmap(fd, 64, offset=0x10000000)
READ, WRITE, count = 22, 23, 0
def ring(op, file, buffer, off):
    global count
    address = ctypes.addressof(ctypes.c_char.from_buffer(buffer))
    entry[:28] = struct.pack("BBHiqQI", op, 0, 0, file, off, address, len(buffer))
    struct.pack_into("I", rings, sq_tail, count + 1)
    libc.syscall(426, fd, 1, 1, 1, None, ctypes.c_long(0))
    result, = struct.unpack_from("i", rings, cqes + count % 2 * 16 + 8)
    count += 1
    struct.pack_into("I", rings, cq_head, count)
    return result
`

// TestRingKeepsPositions: without the page cache, io_uring's writes overwrote each other and its reads repeated bytes,
// all with success. Now each one has its effect, or fails.
func TestRingKeepsPositions(t *testing.T) {
	const program = ringProgram + `
def content(name): return open(os.environ["O"] + "/" + name, "rb").read()
def write(name, w, offsets):
    done = b""
    for part, off in zip((b"one ", b"two ", b"three"), offsets):
        n = ring(WRITE, w, bytearray(part), off)
        assert n == len(part) or n == -errno.EOPNOTSUPP and off == -1, n
        done += part[:max(n, 0)]
    os.close(w)
    assert content(name) == done, (name, content(name))
write("f", os.open("f", os.O_WRONLY | os.O_CREAT), (0, 4, 8))
write("g", os.open("g", os.O_WRONLY | os.O_CREAT), (-1, -1, -1))
w = os.open("mixed", os.O_WRONLY | os.O_CREAT)
assert ring(WRITE, w, bytearray(b"one "), -1) == 4
try: os.write(w, b"two "); want = b"one two "
except OSError: want = b"one "
os.close(w); assert content("mixed") == want
w = os.open("old", os.O_WRONLY); os.ftruncate(w, 0)
write("old", w, (-1, -1, -1))

for flags in 0, os.O_NONBLOCK, os.O_DIRECT:
    buffer = bytearray(32)
    n = ring(READ, os.open("f", os.O_RDONLY | flags), buffer, 0)
    assert buffer[:n] == b"one two three", buffer[:n]
r, buffer = os.open("f", os.O_RDONLY), bytearray(4)
assert ring(READ, r, buffer, -1) == 4
assert ring(READ, r, buffer, -1) == -errno.EOPNOTSUPP or buffer == b"two ", buffer
`
	for name, change := range map[string]func(*Config){"default": func(*Config) {}, "direct-io": withDirectIO} {
		t.Run(name, func(t *testing.T) {
			r := newTestMount(t, change)
			r.sh("echo old >$O/old")
			r.python(program)
		})
	}
}

// TestDirectIO repeats tests on mounts with DirectIO, which testMount.mount derives from the name of the test.
func TestDirectIO(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	runAsSubtests(t, []func(*testing.T){
		TestChangeInPlace, TestFollow, TestAppendBoth, TestReadsWhatStatSays, TestMapWhatStatSays, TestMapElsewhere,
		TestNeighborsOfOnePage, TestProgramKeepsVersion, TestSynchronousWrites, TestMmap,
		TestOverwriteIsAtomic, TestKilledWhileWaiting, TestRandomFiles, TestRandomChanges, TestUnmappableFile,
		TestRefusedUpdateLeavesTheFile, TestOldBytesWhileCut, TestPolicyWhileOpen,
	})
}
