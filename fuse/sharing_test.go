package fuse

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// clusterMount is a testMount of a cluster of three nodes in memory, for tests of shared spans. It retains no
// snapshots. Its spans are short, and its subdirectory "far" is in another shard.
type clusterMount struct {
	*testMount
	buffer bytes.Buffer // of holds
}

const testSpan = 512 << 10

func newClusterMount(t *testing.T, changeable, behind bool, change ...func(*Config)) *clusterMount {
	p := memcluster.Policy(0, 0)
	p.Span = &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: testSpan, D: 2, P: 1}}}
	p.Inline.MaxSize = 16 << 10
	p.Files = &wire.FilesPolicy{Changeable: changeable}
	r := &clusterMount{testMount: newInMemory(t, memcluster.Config{Nodes: 3, Disks: 2})}
	r.writeBehind = r.writeBehind || behind
	r.ok(r.api.SetPolicy(t.Context(), r.root, p, 0))
	for far := r.root; far.Shard() == r.root.Shard(); far = memcluster.Mkdir(t, r.api, r.root, "far") {
		if far != r.root {
			r.ok(r.api.Rmdir(t.Context(), r.root, "far"))
		}
	}
	r.mountBoth(append(change, func(c *Config) { c.test.pollInterval, c.DirTimeout = time.Hour, -1 })...)
	return r
}

// sent returns the bytes of the blocks that f has the mounts write.
func (r *clusterMount) sent(f func()) uint64 {
	total := func() uint64 { return r.clients[0].Counters().BytesPut + r.clients[1].Counters().BytesPut }
	before := total()
	f()
	return total() - before
}

// collect destroys all that has no name, also versions that were just replaced.
func (r *clusterMount) collect() {
	r.Helper()
	for _, c := range r.clients {
		r.ok(c.Sync(r.Context()))
	}
	r.world.Advance(11 * time.Minute)
	_, err := gc.NewCollector(gc.Config{Client: r.api}).CollectAll(r.Context())
	r.ok(err)
	memcluster.Check(r, r.api)
}

// holds checks a file on both mounts.
func (r *clusterMount) holds(name string, want []byte) {
	r.Helper()
	for _, dir := range []string{r.dir, r.otherDir} {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0) // a reader may get the version of an earlier one
		r.ok(err)
		r.buffer.Reset()
		_, err = r.buffer.ReadFrom(f)
		r.ok(err)
		got := r.buffer.Bytes()
		if r.ok(f.Close()); !bytes.Equal(got, want) {
			at := 0
			for at < min(len(got), len(want)) && got[at] == want[at] {
				at++
			}
			r.Fatalf("%s has %d bytes, want %d; they differ at %d", f.Name(), len(got), len(want), at)
		}
	}
}

// copyRange copies a file with copy_file_range(2), which cp does not use for a sparse one.
func (r *clusterMount) copyRange(from, to string) {
	r.Helper()
	src, err := os.Open(r.path(from))
	r.ok(err)
	defer src.Close()
	dst, err := os.Create(r.path(to))
	r.ok(err)
	_, err = io.Copy(dst, src)
	r.ok(errors.Join(err, dst.Close(), r.clients[0].Sync(r.Context())))
}

func randomBytes(rnd *rand.Rand, n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(rnd.Uint32()), byte(rnd.Uint32()), byte(rnd.Uint32())}).Read(p)
	return p
}

// TestAppendSendsTheLine: each append sent the whole file again.
func TestAppendSendsTheLine(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newClusterMount(t, true, false)
	want := randomBytes(seed.Content(t, 0), 6*mib+100)
	r.ok(os.WriteFile(r.path("log"), want, 0o644))
	if sent := r.sent(func() { r.sh(`for i in $(seq 100 140); do echo $i >> log; echo $i >> "$O/log"; done`) }); sent > 0 {
		t.Errorf("short lines sent %d bytes of blocks", sent)
	}
	for i := 100; i <= 140; i++ {
		want = fmt.Appendf(want, "%d\n%d\n", i, i)
	}
	r.collect()
	r.holds("log", want)
	copy(want[3*mib:], "XY")
	change := `printf XY | dd of=log bs=1 seek=3145728 conv=notrunc status=none`
	if sent := r.sent(func() { r.sh(change) }); sent > 2*testSpan {
		t.Errorf("a change within a span sent %d bytes", sent)
	}
	r.collect()
	r.holds("log", want)
}

// TestCopySharesSpans: a copy sends nothing, also of a sparse file and to another shard, and the copy outlives its
// source.
func TestCopySharesSpans(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for _, changeable := range []bool{false, true} {
		t.Run(fmt.Sprint("changeable=", changeable), func(t *testing.T) {
			r := newClusterMount(t, changeable, !changeable)
			want := randomBytes(seed.Content(t, 0), 3*mib+5)
			r.ok(os.WriteFile(r.path("a"), want, 0o644))
			r.ok(r.clients[0].Sync(t.Context()))
			if sent := r.sent(func() { r.sh(`cp a b; cp -p a far/c; cp "$O/far/c" "$O/d"; cp d b`) }); sent > 0 {
				t.Errorf("copies sent %d bytes", sent)
			}
			r.sh(`(head -c 2M /dev/urandom; dd if=/dev/urandom bs=1M seek=9 count=2 iflag=fullblock status=none) > s`)
			r.ok(r.clients[0].Sync(t.Context()))
			if sent := r.sent(func() { r.copyRange("s", "far/s") }); sent > 0 {
				t.Errorf("the copy of a sparse file sent %d bytes", sent)
			}
			r.sh(`cmp s "$O/far/s"; test $(stat -c %s/%b "$O/far/s") = 13631488/8192; rm a d s`)
			r.collect()
			r.holds("b", want)
			r.holds("far/c", want)
			r.sh(`rm b far/*`)
			r.eventually("all blocks are erased", func() bool { r.collect(); return r.world.Blocks() == 0 })
		})
	}
}

// TestCopyOutlivesSourceBeforeClose: the source is collected between copy_file_range and the close of the copy.
func TestCopyOutlivesSourceBeforeClose(t *testing.T) {
	r := newClusterMount(t, false, false)
	want := randomBytes(seed.Content(t, 0), 2*mib)
	r.ok(os.WriteFile(r.path("a"), want, 0o644))
	to, err := os.Create(r.path("far/b"))
	r.ok(err)
	from, err := os.Open(r.path("a"))
	r.ok(err)
	_, err = io.Copy(to, from)
	r.ok(err)
	r.ok(from.Close())
	r.ok(os.Remove(r.path("a")))
	r.collect()
	r.ok(to.Close())
	r.holds("far/b", want)
}

// TestChangeOutlivesItsBase: another mount renames a file over one that is being changed, whose version is collected.
func TestChangeOutlivesItsBase(t *testing.T) {
	r := newClusterMount(t, true, false)
	rnd := seed.Content(t, 0)
	old, next := randomBytes(rnd, 3*mib), randomBytes(rnd, 3*mib)
	r.ok(os.WriteFile(filepath.Join(r.otherDir, "f"), old, 0o644)) // so that this mount has no pages of it
	f, err := os.OpenFile(r.path("f"), os.O_RDWR, 0)
	r.ok(err)
	defer f.Close()
	_, err = f.WriteAt([]byte("mine"), 10)
	r.ok(err)
	r.ok(os.WriteFile(r.other("next"), next, 0o644))
	r.ok(os.Rename(r.other("next"), r.other("f")))
	r.m.fs.vfs.Poll()
	r.collect()
	got := make([]byte, mib)
	if _, err = f.ReadAt(got, 2*mib); err != nil || !bytes.Equal(got, old[2*mib:]) {
		t.Errorf("the open file has other bytes: %v", err)
	}
	if n := r.m.fs.limits.SpillUsed(); n > 4096 {
		t.Errorf("it was copied to %d local bytes", n)
	}
}

var sharingSteps = flag.Int("sharing-steps", seed.Effort(160, 1500), "steps of TestRandomSharing")

// TestRandomSharing changes, copies, links, moves and deletes files on two mounts in turn, and compares them with byte
// slices. The collector runs in between.
func TestRandomSharing(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	for _, behind := range []bool{false, true} {
		t.Run(fmt.Sprint("write-behind=", behind), func(t *testing.T) {
			m := &sharingModel{newClusterMount(t, true, behind), seed.Rand(t, 0), map[string][]byte{}}
			for step := range *sharingSteps {
				if m.step(); step%20 == 19 {
					m.collect()
					for name, want := range m.files {
						m.holds(name, want)
					}
				}
			}
			m.sh(`find . -type f -delete`)
			m.eventually("all blocks are erased", func() bool { m.collect(); return m.world.Blocks() == 0 })
		})
	}
}

type sharingModel struct {
	*clusterMount
	rnd   *rand.Rand
	files map[string][]byte
}

func (m *sharingModel) name() string { return []string{"a", "b", "c", "far/d", "far/e"}[m.rnd.IntN(5)] }

// length returns a number of bytes of any magnitude.
func (m *sharingModel) length() int { return 1 + m.rnd.IntN(1<<(4+m.rnd.IntN(18))) }

// offset returns one up to size, and often at the border of a span.
func (m *sharingModel) offset(size int) int {
	return []int{size, m.rnd.IntN(size + 1), m.rnd.IntN(size+1) / testSpan * testSpan}[m.rnd.IntN(3)]
}

func (m *sharingModel) step() {
	dir, name, other := []string{m.dir, m.otherDir}[m.rnd.IntN(2)], m.name(), m.name()
	at, to := filepath.Join(dir, name), filepath.Join(dir, other)
	switch n := m.rnd.IntN(12); {
	case len(m.files[name]) == 0 || len(m.files[name]) > 12*mib:
		m.files[name] = randomBytes(m.rnd, mib+m.rnd.IntN(5*mib))
		m.ok(os.WriteFile(at, m.files[name], 0o644))
	case n == 0:
		m.remove(at, name)
		return
	case n == 1 && other != name:
		m.remove(to, other)
		m.ok(os.Rename(at, to))
		m.files[other] = m.files[name]
		delete(m.files, name)
		name = other
	case n == 2 && other != name:
		m.remove(to, other)
		m.ok(exec.Command("cp", "--sparse=never", at, to).Run())
		m.files[other], name = bytes.Clone(m.files[name]), other
	default:
		flags := []int{os.O_RDWR, os.O_RDWR, os.O_RDWR, os.O_RDWR | os.O_TRUNC}[m.rnd.IntN(4)]
		f, err := os.OpenFile(at, flags, 0)
		m.ok(err)
		if flags&os.O_TRUNC != 0 {
			m.files[name] = nil
			m.copyInto(f, name, 0, to, other)
		}
		for range m.rnd.IntN(6) {
			m.change(f, name, to, other)
		}
		m.ok(f.Close())
	}
	m.holds(name, m.files[name])
}

// remove deletes a file if it exists. path is its name on one of the mounts.
func (m *sharingModel) remove(path, name string) {
	if _, exists := m.files[name]; exists {
		m.ok(os.Remove(path))
		delete(m.files, name)
	}
}

// put is pwrite(2) on the model.
func (m *sharingModel) put(name string, p []byte, off int) {
	data := m.files[name]
	data = append(data, make([]byte, max(0, off+len(p)-len(data)))...)
	copy(data[off:], p)
	m.files[name] = data
}

func (m *sharingModel) change(f *os.File, name, source, sourceName string) {
	size := len(m.files[name])
	off, n := m.offset(size), m.length()
	switch m.rnd.IntN(10) {
	case 0:
		m.ok(f.Truncate(int64(off)))
		m.files[name] = m.files[name][:off]
	case 1:
		m.ok(f.Truncate(int64(size + 3*n)))
		m.put(name, nil, size+3*n)
	case 2:
		m.ok(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(off), int64(n)))
		m.put(name, make([]byte, min(n, size-off)), off)
	case 3:
		m.ok(f.Sync())
	case 4:
		m.copyInto(f, name, off, source, sourceName)
	default:
		p := randomBytes(m.rnd, n)
		_, err := f.WriteAt(p, int64(off))
		m.ok(err)
		m.put(name, p, off)
	}
}

// copyInto copies a range of another file, if there is one.
func (m *sharingModel) copyInto(f *os.File, name string, off int, source, sourceName string) {
	data := m.files[sourceName]
	if len(data) == 0 || name == sourceName {
		return
	}
	src, err := os.OpenFile(source, os.O_RDWR, 0)
	m.ok(err)
	defer src.Close()
	from, end := m.offset(len(data)/2)*m.rnd.IntN(2), len(data)/2+m.offset(len(data)-len(data)/2)
	m.put(name, data[from:end], off*min(1, end-from))
	for in, out := int64(from), int64(off); in < int64(end); {
		n, err := unix.CopyFileRange(int(src.Fd()), &in, int(f.Fd()), &out, end-int(in), 0)
		if m.ok(err); n == 0 {
			m.Fatalf("%s ends at %d, not %d", source, in, len(data))
		}
	}
}

// TestSpecialFiles: they have their types in listings too, and work on one mount, also under a second name.
func TestSpecialFiles(t *testing.T) {
	r := newClusterMount(t, false, true)
	r.sh(`mkfifo p; mknod c c 1 3; mknod far/b b 259 70000; mv c far; ln p q
		echo through > p & test "$(cat q)" = through; wait
		test "$(cd "$O" && stat -c '%F %t %T' p far/c far/b | tr '\n' ,)" = \
			'fifo 0 0,character special file 1 3,block special file 103 11170,'`)
	s, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)
	r.ok(err)
	defer unix.Close(s)
	r.ok(unix.Bind(s, &unix.SockaddrUnix{Name: r.path("tmp")}))
	r.sh(`ln tmp far/s; rm tmp`) // as ssh does with its control socket
	r.ok(unix.Sendto(s, []byte("x"), 0, &unix.SockaddrUnix{Name: r.path("far/s")}))
	entries, err := os.ReadDir(filepath.Join(r.otherDir, "far"))
	r.ok(err)
	if got := fmt.Sprint(entries); got != "[D b Dc c S s]" {
		t.Errorf("the listing is %s", got)
	}
}

// TestDirectoryLinks: st_nlink counts subdirectories, on the mount that changes them and on another.
func TestDirectoryLinks(t *testing.T) {
	r := newClusterMount(t, false, true)
	r.sh(`shows() { test "$(stat -c %h far "$O/far" | xargs)" = "$1 $1"; }
		shows 2; mkdir far/a far/b; touch far/f; shows 4; rmdir far/a; shows 3; mv far/b far/c; shows 3; mv far/c .; shows 2`)
}

// TestNewFileKeepsNameFromFIFO: another mount cannot give the name to a FIFO while a new file is open.
func TestNewFileKeepsNameFromFIFO(t *testing.T) {
	r := newClusterMount(t, true, false)
	f, err := os.OpenFile(r.path("p"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	r.ok(err)
	_, err = f.WriteString("data")
	r.ok(err)
	r.errno("mkfifo", unix.Mkfifo(filepath.Join(r.otherDir, "p"), 0o600), unix.EEXIST)
	r.ok(f.Close())
	r.sh(`for f in p "$O/p"; do test "$(stat -c '%F %a' "$f")" = 'regular file 644'; done`)
	r.holds("p", []byte("data"))
}
