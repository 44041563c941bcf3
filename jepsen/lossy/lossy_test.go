package lossy

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// mount mounts an empty file system that goes with the test.
func mount(t *testing.T) (*FS, string) {
	t.Helper()
	needs.Mount(t)
	base := t.TempDir()
	m, err := Mount(filepath.Join(base, "mnt"), filepath.Join(base, "store"), fmt.Sprintf("eggsj-%d", os.Getpid()))
	require.NoError(t, err)
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m, m.dir
}

// put writes a file, synced or not.
func put(t *testing.T, path, content string, sync bool) {
	t.Helper()
	f, err := os.Create(path)
	require.NoError(t, err)
	_, err = f.WriteString(content)
	require.NoError(t, err)
	if sync {
		require.NoError(t, f.Sync())
	}
	require.NoError(t, f.Close())
}

func syncDir(t *testing.T, dir string) {
	t.Helper()
	d, err := os.Open(dir)
	require.NoError(t, err)
	require.NoError(t, d.Sync())
	require.NoError(t, d.Close())
}

func lose(t *testing.T, m *FS, chance float64) int {
	t.Helper()
	k, err := m.PowerLoss(chance, 1)
	require.NoError(t, err)
	return k
}

// content is a file's, or "-" when it is not there.
func content(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return "-"
	}
	require.NoError(t, err)
	return string(b)
}

// TestPowerLoss goes through what a disk may forget, case by case. If this file
// system keeps too much, a missing fsync in the product is never found; if it keeps too
// little, the product is blamed for what no disk does.
func TestPowerLoss(t *testing.T) {
	cases := []struct {
		name   string
		do     func(t *testing.T, d string)
		expect map[string]string
	}{
		{"all synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one", true)
			syncDir(t, d)
		}, map[string]string{"a": "one"}},
		{"file synced, its name not", func(t *testing.T, d string) {
			put(t, d+"/a", "one", true)
		}, map[string]string{"a": "-"}},
		{"name synced, content not", func(t *testing.T, d string) {
			put(t, d+"/a", "one", false)
			syncDir(t, d)
		}, map[string]string{"a": ""}},
		{"overwrite and append not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one two", true)
			syncDir(t, d)
			f, err := os.OpenFile(d+"/a", os.O_RDWR, 0)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("ONE TWO THREE"), 0)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}, map[string]string{"a": "one two"}},
		{"truncation not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one two", true)
			syncDir(t, d)
			require.NoError(t, os.Truncate(d+"/a", 2))
			put(t, d+"/b", "", false)
		}, map[string]string{"a": "one two", "b": "-"}},
		{"written with O_DSYNC", func(t *testing.T, d string) {
			put(t, d+"/a", "", true)
			syncDir(t, d)
			f, err := os.OpenFile(d+"/a", os.O_WRONLY|syscall.O_DSYNC, 0)
			require.NoError(t, err)
			_, err = f.WriteString("at once")
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}, map[string]string{"a": "at once"}},
		{"rename over, directory not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "old", true)
			syncDir(t, d)
			put(t, d+"/b", "new", true)
			require.NoError(t, os.Rename(d+"/b", d+"/a"))
		}, map[string]string{"a": "old", "b": "-"}},
		{"rename over, directory synced", func(t *testing.T, d string) {
			put(t, d+"/a", "old", true)
			put(t, d+"/b", "new", true)
			require.NoError(t, os.Rename(d+"/b", d+"/a"))
			syncDir(t, d)
		}, map[string]string{"a": "new", "b": "-"}},
		{"unlink not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one", true)
			syncDir(t, d)
			require.NoError(t, os.Remove(d+"/a"))
		}, map[string]string{"a": "one"}},
		{"unlink and make again, not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one", true)
			syncDir(t, d)
			require.NoError(t, os.Remove(d+"/a"))
			put(t, d+"/a", "two", true)
			require.NoError(t, os.Remove(d+"/a"))
		}, map[string]string{"a": "one"}},
		{"folder synced, its own name not", func(t *testing.T, d string) {
			require.NoError(t, os.Mkdir(d+"/x", 0o755))
			put(t, d+"/x/a", "one", true)
			syncDir(t, d+"/x")
		}, map[string]string{"x/a": "-", "x": "-"}},
		{"rename between folders, one synced", func(t *testing.T, d string) {
			require.NoError(t, os.Mkdir(d+"/x", 0o755))
			put(t, d+"/a", "one", true)
			syncDir(t, d)
			require.NoError(t, os.Rename(d+"/a", d+"/x/b"))
			syncDir(t, d+"/x")
		}, map[string]string{"a": "-", "x/b": "one"}},
		{"rename between folders, none synced", func(t *testing.T, d string) {
			require.NoError(t, os.Mkdir(d+"/x", 0o755))
			put(t, d+"/a", "one", true)
			syncDir(t, d)
			require.NoError(t, os.Rename(d+"/a", d+"/x/b"))
		}, map[string]string{"a": "one", "x/b": "-"}},
		{"hard link not synced", func(t *testing.T, d string) {
			put(t, d+"/a", "one", true)
			syncDir(t, d)
			require.NoError(t, os.Link(d+"/a", d+"/b"))
		}, map[string]string{"a": "one", "b": "-"}},
	}
	m, dir := mount(t)
	for k, c := range cases {
		d := fmt.Sprintf("%s/%d", dir, k)
		require.NoError(t, os.Mkdir(d, 0o755))
		syncDir(t, dir)
		c.do(t, d)
	}
	lose(t, m, 0)
	for k, c := range cases {
		for name, want := range c.expect {
			path := fmt.Sprintf("%s/%d/%s", dir, k, name)
			if got := content(t, path); got != want {
				t.Errorf("%s: %s is %q, want %q", c.name, name, got, want)
			}
		}
	}
	if k := lose(t, m, 0); k != 0 {
		t.Errorf("a second power loss undid %d more", k)
	}
}

// TestRandomWrites compares with a model of what was synced, over many writes,
// truncations and power losses, so that no undo is forgotten or done twice.
func TestRandomWrites(t *testing.T) {
	m, dir := mount(t)
	path := dir + "/f"
	put(t, path, "", true)
	syncDir(t, dir)
	rng := seed.Rand(t, 0)
	var now, disk []byte
	for round := range 6 {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		require.NoError(t, err)
		for range 60 {
			switch rng.IntN(8) {
			case 0:
				require.NoError(t, f.Sync())
				disk = bytes.Clone(now)
			case 1:
				size := rng.IntN(40000)
				require.NoError(t, f.Truncate(int64(size)))
				now = append(now, make([]byte, max(0, size-len(now)))...)[:size]
			default:
				off, p := rng.IntN(30000), make([]byte, 1+rng.IntN(9000))
				for i := range p {
					p[i] = byte(rng.Uint32())
				}
				_, err := f.WriteAt(p, int64(off))
				require.NoError(t, err)
				now = append(now, make([]byte, max(0, off+len(p)-len(now)))...)
				copy(now[off:], p)
			}
		}
		require.NoError(t, f.Close())
		if got := content(t, path); got != string(now) {
			t.Fatalf("round %d: reads %d bytes that are not the %d written", round, len(got), len(now))
		}
		lose(t, m, 0)
		if got := content(t, path); got != string(disk) {
			t.Fatalf("round %d: after the power loss %d bytes, synced were %d", round, len(got), len(disk))
		}
		now = bytes.Clone(disk)
	}
}

// TestTorn shows that with a probability above 0 some of what was not synced is there and some
// is not, in whole sectors, and that what was synced is never touched.
func TestTorn(t *testing.T) {
	m, dir := mount(t)
	old, fresh := bytes.Repeat([]byte("o"), 64<<10), bytes.Repeat([]byte("n"), 64<<10)
	put(t, dir+"/f", string(old), true)
	put(t, dir+"/safe", string(old), true)
	syncDir(t, dir)
	f, err := os.OpenFile(dir+"/f", os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(fresh, 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	lose(t, m, 0.5)
	got := content(t, dir+"/f")
	sectors := map[byte]int{}
	for off := 0; off < len(got); off += sector {
		s := got[off : off+sector]
		if s != string(old[:sector]) && s != string(fresh[:sector]) {
			t.Fatalf("the sector at %d is torn", off)
		}
		sectors[s[0]]++
	}
	if len(got) != len(old) || sectors['o'] < 20 || sectors['n'] < 20 {
		t.Fatalf("%d bytes, sectors %v", len(got), sectors)
	}
	if content(t, dir+"/safe") != string(old) {
		t.Fatal("a synced file was touched")
	}
}

// TestFaults shows that each fault does what it says, only to what it matches,
// and ends when it is taken away.
func TestFaults(t *testing.T) {
	m, dir := mount(t)
	put(t, dir+"/log", "one", true)
	put(t, dir+"/other", "one", true)
	write := func(name string) error {
		f, err := os.OpenFile(dir+"/"+name, os.O_RDWR, 0)
		require.NoError(t, err)
		defer f.Close()
		if _, err := f.WriteString("two"); err != nil {
			return err
		}
		return f.Sync()
	}
	m.SetFault(&Fault{Calls: Sync, Match: "log", Errno: syscall.EIO})
	if err := write("log"); !errors.Is(err, syscall.EIO) {
		t.Fatalf("fsync with EIO: %v", err)
	}
	require.NoError(t, write("other"))
	if m.Hits() != 1 {
		t.Fatalf("met %d calls", m.Hits())
	}
	m.SetFault(&Fault{Calls: All, Full: true})
	if err := write("other"); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("write to a full disk: %v", err)
	}
	var st syscall.Statfs_t
	require.NoError(t, syscall.Statfs(dir, &st))
	if st.Bavail != 0 {
		t.Fatal("a full disk shows free space")
	}
	require.NoError(t, os.Remove(dir+"/other"))
	m.SetFault(nil)
	f, err := os.Create(dir + "/ahead")
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, syscall.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, 3))
	m.SetFault(&Fault{Calls: All, Full: true, Grow: true})
	require.NoError(t, write("log"))
	_, err = f.WriteString("two")
	require.NoError(t, err)
	if _, err := f.WriteString("x"); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("more than was allocated: %v", err)
	}
	require.NoError(t, os.WriteFile(dir+"/empty", nil, 0o600))
	if err := os.WriteFile(dir+"/more", []byte("x"), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("a file grows on a full disk: %v", err)
	}
	m.SetFault(&Fault{Calls: Write, Delay: 50 * time.Millisecond})
	begin := time.Now()
	require.NoError(t, write("log"))
	if d := time.Since(begin); d < 50*time.Millisecond {
		t.Fatalf("a slow write took %v", d)
	}
	m.SetFault(&Fault{Calls: Sync, Stuck: true})
	done := make(chan error, 1)
	go func() { done <- write("log") }()
	select {
	case err := <-done:
		t.Fatalf("a stuck write ended: %v", err)
	case <-time.After(100 * time.Millisecond):
	}
	m.SetFault(nil)
	require.NoError(t, <-done)
}

// TestRot shows that a flipped bit is seen by a reader who had the file in the cache.
func TestRot(t *testing.T) {
	m, dir := mount(t)
	require.NoError(t, os.Mkdir(dir+"/x", 0o755))
	put(t, dir+"/x/f", "aaaa", true)
	if content(t, dir+"/x/f") != "aaaa" {
		t.Fatal("not as written")
	}
	if f := m.Files(); len(f) != 1 || f[0] != "x/f" || m.Content("x/g") != "" {
		t.Fatalf("lists %v", f)
	}
	require.NoError(t, os.WriteFile(m.Content("x/f"), []byte("aaca"), 0))
	require.NoError(t, m.Invalidate("x/f", 2))
	if got := content(t, dir+"/x/f"); got != "aaca" {
		t.Fatalf("after the rot %q", got)
	}
	if err := m.LosePage("x/g", 0); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("rot of nothing: %v", err)
	}

	put(t, dir+"/x/g", strings.Repeat("b", 4*page), true)
	require.NoError(t, m.LosePage("x/g", page+7))
	require.NoError(t, m.LosePage("x/g", 3*page))
	m.SetFault(nil) // it does not end the loss
	f, err := os.OpenFile(dir+"/x/g", os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	expect := func(errs ...error) {
		t.Helper()
		for i, want := range errs {
			if _, err := f.ReadAt(make([]byte, page), int64(i)*page); !errors.Is(err, want) {
				t.Errorf("page %d: %v, want %v", i, err, want)
			}
		}
	}
	expect(nil, syscall.EIO, nil, syscall.EIO)
	punch(t, f, page, page)
	expect(nil, nil, nil, syscall.EIO)
}

func punch(t *testing.T, f *os.File, off, size int64) {
	t.Helper()
	require.NoError(t, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, size))
}

// TestPreallocatedFile: direct writes into preallocated space and punched holes are durable only after a sync. A hole
// frees space, even on a full disk, and SEEK_DATA skips it.
func TestPreallocatedFile(t *testing.T) {
	const size = 64 * page
	m, dir := mount(t)
	buffer, err := unix.Mmap(-1, 0, page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	require.NoError(t, err)
	defer unix.Munmap(buffer)
	write := func(f *os.File, at int64, b byte) {
		copy(buffer, bytes.Repeat([]byte{b}, page))
		_, err := f.WriteAt(buffer, at*page)
		require.NoError(t, err)
	}
	for _, c := range []struct {
		name string
		do   func(f *os.File)
		want string // the first byte of the first pages after a power loss
	}{
		{"allocated and written", func(f *os.File) {
			require.NoError(t, unix.Fallocate(int(f.Fd()), 0, 0, size))
			write(f, 0, 'a')
			write(f, 1, 'b')
			require.NoError(t, f.Sync())
			syncDir(t, dir)
		}, "ab\x00"},
		{"direct write, not synced", func(f *os.File) { write(f, 2, 'c') }, "ab\x00"},
		{"growth, not synced", func(f *os.File) {
			require.NoError(t, unix.Fallocate(int(f.Fd()), 0, size, size))
		}, "ab\x00"},
		{"hole, not synced", func(f *os.File) { punch(t, f, 0, size) }, "ab\x00"},
		{"hole on a full disk, synced", func(f *os.File) {
			m.SetFault(&Fault{Calls: All, Full: true})
			punch(t, f, 0, page)
			punch(t, f, 2*page, size)
			require.NoError(t, f.Sync())
			var st unix.Stat_t
			require.NoError(t, unix.Fstat(int(f.Fd()), &st))
			if at, err := f.Seek(0, unix.SEEK_DATA); at != page || err != nil || st.Blocks*512 > 2*page {
				t.Errorf("data begins at %d (%v), and takes %d bytes", at, err, st.Blocks*512)
			}
		}, "\x00b\x00"},
	} {
		f, err := os.OpenFile(dir+"/f", os.O_RDWR|os.O_CREATE|unix.O_DIRECT, 0o644)
		require.NoError(t, err)
		c.do(f)
		require.NoError(t, f.Close())
		lose(t, m, 0)
		got := content(t, dir+"/f")
		if len(got) != size {
			t.Fatalf("%s: %d bytes, want %d", c.name, len(got), size)
		}
		if first := string([]byte{got[0], got[page], got[2*page]}); first != c.want {
			t.Errorf("%s: the pages begin with %q, want %q", c.name, first, c.want)
		}
	}
}

// TestTornHole: a hole that was not synced survives a power loss in part, in whole pages.
func TestTornHole(t *testing.T) {
	const pages = 64
	m, dir := mount(t)
	put(t, dir+"/f", strings.Repeat("o", pages*page), true)
	syncDir(t, dir)
	f, err := os.OpenFile(dir+"/f", os.O_RDWR, 0)
	require.NoError(t, err)
	punch(t, f, 0, pages*page)
	require.NoError(t, f.Close())
	lose(t, m, 0.5)
	got := content(t, dir+"/f")
	kinds := map[int]bool{}
	for p := range pages {
		kinds[strings.Count(got[p*page:(p+1)*page], "o")] = true
	}
	if len(kinds) != 2 || !kinds[0] || !kinds[page] {
		t.Errorf("pages have kept %v of their bytes, want some with none and some with all", kinds)
	}
}

// TestFullFolder: a Fault with Match fills only the matching directories, also for statfs(2).
func TestFullFolder(t *testing.T) {
	m, dir := mount(t)
	require.NoError(t, os.MkdirAll(dir+"/blocks/00", 0o755))
	m.SetFault(&Fault{Calls: All, Full: true, Match: "blocks/"})
	for path, full := range map[string]bool{dir: false, dir + "/blocks/00": true} {
		var st unix.Statfs_t
		require.NoError(t, unix.Statfs(path, &st))
		err := os.WriteFile(path+"/f", []byte("x"), 0o644)
		if (st.Bavail == 0) != full || errors.Is(err, syscall.ENOSPC) != full {
			t.Errorf("%s: %d blocks are free, a write returns %v", path, st.Bavail, err)
		}
	}
}

// TestPowerLossWithCopiedMount: a process in a new mount namespace, as "ip netns exec" starts one, has a copy of every
// mount of the machine. The copy kept the file system in use, and the power loss failed.
func TestPowerLossWithCopiedMount(t *testing.T) {
	m, dir := mount(t)
	put(t, dir+"/f", "not synced", false)
	other := exec.Command("sleep", "60")
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	require.NoError(t, other.Start())
	defer other.Wait()
	defer other.Process.Kill()
	lose(t, m, 0)
	if _, err := os.Stat(dir + "/f"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that was not synced: %v", err)
	}
}

// TestChildDoesNotHoldDevice: a node that had inherited /dev/fuse could not be killed once the harness had died, since
// it waited for a connection that it kept open itself.
func TestChildDoesNotHoldDevice(t *testing.T) {
	mount(t)
	out, err := exec.Command("ls", "-l", "/proc/self/fd/").Output()
	require.NoError(t, err)
	if bytes.Contains(out, []byte("/dev/fuse")) {
		t.Errorf("descriptors of a child:\n%s", out)
	}
}
