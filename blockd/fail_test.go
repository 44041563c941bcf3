package blockd

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// faults makes the disk whose Path ends in name fail on demand.
type faults struct {
	mu  sync.Mutex
	op  string
	in  string // part of the file's name
	err error
}

func (f *faults) set(op, in string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.op, f.in, f.err = op, in, err
}

func (f *faults) check(op, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if op == f.op && strings.Contains(name, f.in) {
		return f.err
	}
	return nil
}

// A disk with an input/output error takes no more writes, reports the reason, and what
// can be read of it is read; the others serve; a restart checks it again.
func TestIOErrors(t *testing.T) {
	type fault struct{ name, op, in string }
	for _, c := range byLayout([]fault{
		{"writing a batch", "write", "segments/"},
		{"syncing a batch", "sync", "segments/"},
	}, []fault{
		{"writing data", "write", "tmp"},
		{"syncing data", "sync", "tmp"},
		{"giving a name", "rename", ""},
		{"syncing a directory", "sync", "blocks"},
		{"making a file", "open", "tmp"},
	}) {
		t.Run(c.name, func(t *testing.T) {
			var f faults
			var events atomic.Int32
			r := newRig(t, 2, func(cf *Config) {
				cf.Disks[0].fault = f.check
				cf.Event = func(level, text string) { events.Add(1) }
			})
			p := r.dial()
			bad, good := r.disk(0).id, r.disk(1).id
			data := pattern(1, 20*pageSize)
			require.NoError(t, p.put(bad, 1, data))
			f.set(c.op, c.in, unix.EIO)
			err := p.put(bad, 2, data)
			wantKind(t, err, eggs.BadDisk)
			if e, ok := errors.AsType[*eggs.Error](err); !ok || len(e.Disks) != 1 || e.Disks[0] != bad {
				t.Fatal("the error does not name the disk:", err)
			}
			f.set("", "", nil)
			wantKind(t, p.put(bad, 3, data), eggs.BadDisk) // it does not come back by itself
			st := r.status(0)
			if st.Writable || st.Error != "" || !strings.Contains(st.ReadOnly, "input/output error") || events.Load() == 0 {
				t.Fatal(st)
			}
			require.NoError(t, p.put(good, 2, data))
			got, _, err := p.get(bad, 1, uint32(len(data)), 0, uint32(len(data)))
			require.NoError(t, err)
			if !bytes.Equal(got, data) {
				t.Fatal("other bytes")
			}
			r.restart()
			require.NoError(t, r.dial().put(bad, 2, data))
		})
	}
}

// The journal is the disk's memory of erasures: when it cannot be synced nothing
// is proved, and the disk takes no more writes.
func TestJournalErrors(t *testing.T) {
	for _, op := range []string{"write", "sync"} {
		var f faults
		r := newRig(t, 1, func(c *Config) { c.Disks[0].fault = f.check })
		p := r.dial()
		d := r.disk(0).id
		f.set(op, journalName, unix.EIO)
		wantKind(t, p.erase(d, 5, 0), eggs.BadDisk)
		f.set("", "", nil)
		wantKind(t, p.erase(d, 5, 0), eggs.BadDisk)
		wantKind(t, p.put(d, 6, pattern(6, pageSize)), eggs.BadDisk)
		r.restart()
		require.NoError(t, r.dial().erase(d, 5, 0))

		f.set(op, journalName, unix.ENOSPC) // full is not broken
		wantKind(t, r.dial().erase(d, 7, 0), eggs.NoSpace)
		wantKind(t, r.dial().erase(d, 8, 0), eggs.NoSpace)
		f.set("", "", nil)
		require.NoError(t, r.dial().erase(d, 7, 0))
		if st := r.status(0); !st.Writable {
			t.Fatal(st)
		}
		r.restart()
		wantKind(t, r.dial().put(d, 7, pattern(7, pageSize)), eggs.Stale)
	}
}

// After a sync that failed the kernel calls the pages written, though the disk has not got them. A start that only
// read and synced the journal would take the erasures in them for durable, and lose them with the power.
func TestJournalIsWrittenAgain(t *testing.T) {
	var f faults
	var ops []string
	r := newRig(t, 1, func(c *Config) {
		c.Disks[0].fault = func(op, name string) error {
			if strings.HasSuffix(name, "/"+journalName) {
				ops = append(ops, op)
			}
			return f.check(op, name)
		}
	})
	d := r.disk(0).id
	f.set("sync", journalName, unix.EIO)
	wantKind(t, r.dial().erase(d, 5, 0), eggs.BadDisk)
	f.set("", "", nil)
	r.stop()
	ops = nil
	r.start()
	if got := strings.Join(ops, " "); got != "write truncate sync" {
		t.Fatal(got)
	}
}

// A process that runs out of file descriptors must not take its disks for failed.
func TestReadErrors(t *testing.T) {
	var f faults
	r := newRig(t, 1, func(c *Config) { c.Disks[0].fault = f.check })
	p := r.dial()
	d := r.disk(0).id
	require.NoError(t, p.put(d, 1, pattern(1, pageSize)))
	f.set("open", byLayout("segments/", "blocks/"), unix.EMFILE)
	_, _, err := p.get(d, 1, pageSize, 0, 1)
	wantKind(t, err, eggs.Busy)
	f.set("", "", nil)
	r.restart() // the next put needs a new segment
	p = r.dial()
	f.set("open", "tmp/", unix.EMFILE)
	wantKind(t, p.put(d, 2, pattern(2, pageSize)), eggs.Busy)
	if st := r.status(0); !st.Writable {
		t.Fatal(st)
	}
	f.set("check", "", unix.EMFILE)
	_, _, err = p.get(d, 3, pageSize, 0, 1) // the block is missing, or the whole disk
	wantKind(t, err, eggs.Busy)
	during := r.status(0)
	f.set("", "", nil)
	if after := r.status(0); during.Capacity == 0 || !after.Writable {
		t.Errorf("while the disk can't be checked: %v; afterwards: %v", during, after)
	}
}

// A disk that is pulled, emptied or swapped while it is served is noticed
// without being used, and nothing is written to what is there instead.
func TestDiskVanishes(t *testing.T) {
	for _, c := range []struct {
		name string
		do   func(dir string) error
	}{
		{"pulled", func(dir string) error { return os.Rename(dir, dir+".old") }},
		{"emptied", func(dir string) error {
			for os.RemoveAll(dir) != nil { // until it notices, the disk may write its index
			}
			return nil
		}},
		{"swapped", func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o755))
		}},
	} {
		for _, use := range []bool{false, true} {
			t.Run(c.name, func(t *testing.T) {
				r := newRig(t, 2, func(cf *Config) {
					if cf.ProbeInterval = 5 * time.Millisecond; use {
						cf.ProbeInterval = time.Hour
					}
				})
				p := r.dial()
				d, dir := r.disk(0).id, r.config.Disks[0].Path
				require.NoError(t, p.put(d, 1, pattern(1, pageSize)))
				require.NoError(t, c.do(dir))
				if use && c.name == "emptied" {
					_, _, err := p.get(d, 1, pageSize, 0, 1)
					wantKind(t, err, eggs.BadDisk)
				} else if use {
					return // its files are still reached through the open directory
				}
				wait.Until(t, "noticed", func() bool { return r.status(0).Error != "" })
				wantKind(t, p.put(d, 2, pattern(2, pageSize)), eggs.BadDisk)
				require.NoError(t, p.put(r.disk(1).id, 2, pattern(2, pageSize)))
				if names, _ := os.ReadDir(dir); len(names) != 0 {
					t.Fatal("something was written", names)
				}
				r.restart() // still not the disk that is wanted
				st := r.status(0)
				if st.Error == "" || st.Writable || st.Id != uint64(d) || st.Free != 0 {
					t.Fatal(st)
				}
				require.NoError(t, r.dial().put(r.disk(1).id, 3, pattern(3, pageSize)))
			})
		}
	}
}

// hangs is the fault of a disk that answers nothing while blocked, and fails what it was asked when hang is
// closed: otherwise it would write while the test's directory is removed.
func hangs(blocked *atomic.Bool, hang <-chan struct{}) func(op, name string) error {
	return func(string, string) error {
		if blocked.Load() {
			<-hang
			return syscall.EIO
		}
		return nil
	}
}

// A disk that hangs, neither working nor failing, must be shown, must not hang the others or
// callers, and must not keep the node from stopping.
func TestDiskHangs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		hang, blocked := make(chan struct{}), atomic.Bool{}
		r := newBubbleRig(t, 2, func(c *Config) {
			c.MaxRequests, c.Stall, c.ProbeInterval = 4, time.Second, 10*time.Millisecond
			c.Disks[0].fault = hangs(&blocked, hang)
		})
		defer close(hang)
		bad, good := r.disk(0).id, r.disk(1).id
		data := pattern(1, pageSize)
		require.NoError(t, r.dial().put(bad, 1, data))
		blocked.Store(true)
		for range 2 { // half of the slots
			p := r.dial()
			c := certFor(bad, 2, data)
			require.NoError(t, p.send(putRequest(onWire(c, r.keys.WriteMAC(c))), sumsOf(data), data))
		}
		wait.Until(t, "both hang", func() bool { return r.server.Stats()[0].Busy == 2 })
		p := r.dial()
		if err := p.put(bad, 3, data); !errors.Is(err, eggs.Busy) && !errors.Is(err, eggs.Unavailable) {
			t.Fatalf("a third put: %v", err) // TestHungDiskIsNotBusy checks which of the two
		}
		require.NoError(t, p.put(good, 3, data))
		wait.Until(t, "shown", func() bool {
			st := r.status(0)
			return !st.Writable && strings.Contains(st.Error, "not answered")
		})
		if st := r.status(1); !st.Writable {
			t.Fatal(st)
		}
		st := r.server.Stats()[1]
		if st.Puts != 1 || st.BytesIn != pageSize || st.Busy != 0 {
			t.Fatalf("%+v", st)
		}
		r.server.Close() // the bubble fails if this waits for the writes that hang
	})
}

// A disk that hangs is given no blocks after seconds, long before it counts as failed, which takes half a minute.
func TestSilentDiskIsNotWritten(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		hang, blocked := make(chan struct{}), atomic.Bool{}
		r := newBubbleRig(t, 1, func(c *Config) { c.Disks[0].fault, c.Stall = hangs(&blocked, hang), time.Hour })
		defer close(hang)
		data := pattern(1, pageSize)
		require.NoError(t, r.dial().put(r.disk(0).id, 1, data))
		if st := r.status(0); !st.Writable {
			t.Fatal(st)
		}
		blocked.Store(true)
		wait.Until(t, "not writable", func() bool { return !r.status(0).Writable })
		if st := r.status(0); st.Error != "" {
			t.Fatal(st)
		}
	})
}

// Two directories with one identity: one is a copy, and serving both would lose blocks of either.
func TestCopiedDisk(t *testing.T) {
	r := newRig(t, 1)
	r.stop()
	dir := r.config.Disks[0].Path
	require.NoError(t, os.CopyFS(dir+".copy", os.DirFS(dir)))
	r.config.Disks = append(r.config.Disks, DiskConfig{Path: dir + ".copy"})
	r.start()
	a, b := r.status(0), r.status(1)
	if !a.Writable || b.Writable || !strings.Contains(b.Error, "copy") {
		t.Fatal(a, b)
	}
}

func tmpfs(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	needs.Root(t)
	require.NoError(t, syscall.Mount("eggs", dir, "tmpfs", 0, "size="+size))
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

// A full disk refuses puts at the reserve and is no dead disk: it reads, it
// erases, and then it takes puts again.
func TestDiskFull(t *testing.T) {
	dir := tmpfs(t, "12m")
	const reserve = 4 << 20
	r := newRig(t, 0, func(c *Config) {
		c.Reserve = reserve
		c.Disks = []DiskConfig{{Path: filepath.Join(dir, "a")}, {Path: filepath.Join(dir, "b")}}
	})
	p := r.dial()
	d := r.disk(0).id
	data := pattern(1, 1<<20)
	n := eggs.BlockID(0)
	var err error
	for ; err == nil; n++ {
		err = p.put(r.disk(int(n)%2).id, n+1, data)
	}
	wantKind(t, err, eggs.NoSpace)
	if n < 6 || n > 9 {
		t.Fatalf("full after %d MiB of 8", n)
	}
	space, err := r.disk(0).diskDir.Space()
	require.NoError(t, err)
	if space.Free < reserve {
		t.Fatalf("%d bytes are left", space.Free)
	}
	// Other users of the file system may consume the reserve: erasing must work even then.
	require.NoError(t, os.WriteFile(filepath.Join(dir, "log"), make([]byte, space.Free-pageSize), 0o644))
	hog, err := os.OpenFile(filepath.Join(dir, "log"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	for err == nil {
		_, err = hog.Write(make([]byte, pageSize))
	}
	hog.Close()
	for _, st := range r.measured() {
		if !st.Writable || st.Error != "" || st.Free != 0 {
			t.Fatal(st)
		}
	}
	_, _, err = p.get(d, 1, 1<<20, 0, 1<<20)
	require.NoError(t, err)
	require.NoError(t, p.erase(d, 1, 0))
	require.NoError(t, p.erase(d, 3, 0))
	require.NoError(t, os.Remove(filepath.Join(dir, "log")))
	require.NoError(t, p.put(d, 101, data))
	r.restart()
	_, _, err = r.dial().get(d, 101, 1<<20, 0, 1<<20)
	require.NoError(t, err)
}

// The file system itself says it is full in the middle of a put, as it may when others fill it: NoSpace,
// nothing kept, and the connection and the disk go on. Guard: service.noteError treats a full disk as healthy.
func TestFullInTheMiddle(t *testing.T) {
	var f faults
	r := newRig(t, 1, func(c *Config) { c.Disks[0].fault = f.check })
	p := r.dial()
	d := r.disk(0).id
	data := pattern(1, 3*transferBytes)
	for _, op := range []string{"write", "sync"} {
		f.set(op, "tmp", unix.ENOSPC)
		wantKind(t, p.put(d, 1, data), eggs.NoSpace)
	}
	f.set("", "", nil)
	require.NoError(t, p.put(d, 1, data))
	if names, _ := r.disk(0).diskDir.Names("tmp"); len(names) != 0 {
		t.Fatal(names)
	}
}

// Directories that share a file system share its space: the sum over the disks is
// what there is, or placement and statfs would believe in ten times as much.
func TestSharedSpace(t *testing.T) {
	dir := tmpfs(t, "64m")
	r := newRig(t, 2, func(c *Config) {
		c.Reserve = 8 << 20
		for _, n := range []string{"a", "b", "c"} {
			c.Disks = append(c.Disks, DiskConfig{Path: filepath.Join(dir, n)})
		}
	})
	sum := func(from, to int) (capacity, free uint64) {
		for _, st := range r.measured()[from:to] {
			capacity, free = capacity+st.Capacity, free+st.Free
		}
		return
	}
	check := func() {
		t.Helper()
		capacity, free := sum(2, 5)
		if capacity > 64<<20 || capacity < 63<<20 || free > 56<<20 || free < 50<<20 {
			t.Fatalf("capacity %d, free %d", capacity, free)
		}
	}
	check()
	space, err := r.disk(0).diskDir.Space()
	require.NoError(t, err)
	if capacity, _ := sum(0, 2); capacity > space.Capacity || capacity < space.Capacity-2 {
		t.Fatal(capacity, space.Capacity)
	}
	r.disk(4).setGone(eggs.E("", eggs.IO, "pulled")) // its share goes to the others
	check()
	r.server.Retire(r.disk(3).id) // its space was counted as free
	check()
	if r.status(4).Capacity != 0 || r.status(3).Capacity != 0 {
		t.Fatal(r.status(4), r.status(3))
	}
}

// Many connections at once on several disks, with puts, reads and erases mixed: no
// wrong byte, nothing lost, nothing left.
func TestConcurrency(t *testing.T) {
	r := newRig(t, 3)
	var wg sync.WaitGroup
	for w := range uint64(8) {
		wg.Go(func() {
			p := r.dial()
			for i := range uint64(12) {
				d := r.disk(int(i+w) % 3).id
				id := eggs.MakeBlockID(eggs.ShardID(i%3), 1+w*1000+i)
				data := pattern(id, int(1+i*13%70)*pageSize)
				if err := p.put(d, id, data); err != nil {
					t.Error(err)
					return
				}
				got, _, err := p.get(d, id, uint32(len(data)), 0, uint32(len(data)))
				if err != nil || !bytes.Equal(got, data) {
					t.Error("other bytes", err)
				}
				if i%2 == 0 {
					if err := p.erase(d, id, 0); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	total := uint64(0)
	for _, st := range r.server.Disks() {
		total += st.Blocks
	}
	if total != 8*6 {
		t.Fatalf("%d blocks", total)
	}
}

// The process is killed in the middle of puts and erases: whatever was proved is there, whole, or
// gone, and nothing half-written is left.
func TestKill(t *testing.T) {
	if os.Getenv("BLOCKD_CHILD") != "" {
		child(t)
		return
	}
	dir := t.TempDir()
	exe, err := os.Executable()
	require.NoError(t, err)
	for round := range 4 {
		cmd := exec.Command(exe, "-test.run=^TestKill$")
		cmd.Env = append(os.Environ(), "BLOCKD_CHILD="+dir, "TMPDIR="+t.TempDir(),
			"BLOCKD_CHILD_SEGMENTS="+strconv.FormatBool(inSegments))
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		var proved bytes.Buffer
		lines := bufio.NewScanner(out)
		for n := 0; lines.Scan(); n++ {
			proved.WriteString(lines.Text() + "\n")
			if n == 15+7*round {
				require.NoError(t, cmd.Process.Kill()) // what it printed before that comes yet
			}
		}
		cmd.Wait()
		r := newRig(t, 0, func(c *Config) { c.Disks = []DiskConfig{{Path: dir}} })
		p := r.dial()
		there := map[eggs.BlockID]bool{}
		for l := range strings.Lines(proved.String()) {
			l = strings.TrimSpace(l)
			var id uint64
			if op, hex, ok := strings.Cut(l, " "); ok && len(hex) == 16 {
				for _, h := range hex {
					id = id<<4 | uint64(strings.IndexRune("0123456789abcdef", h))
				}
				there[eggs.BlockID(id)] = op == "put"
				if op == "erasing" { // perhaps it is, perhaps it is not
					delete(there, eggs.BlockID(id))
				}
			}
		}
		if len(there) < 5 {
			t.Fatalf("the child did only %d things:\n%s", len(there), proved.String())
		}
		for id, put := range there {
			got, _, err := p.get(r.disk(0).id, id, 8*pageSize, 0, 8*pageSize)
			if put && (err != nil || !bytes.Equal(got, pattern(id, 8*pageSize))) {
				t.Fatalf("block %s was proved: %v", id, err)
			}
			if !put && !errors.Is(err, eggs.NotExist) {
				t.Fatalf("block %s was erased: %v", id, err)
			}
		}
		infos, err := r.secure().list(r.disk(0).id, 0)
		require.NoError(t, err)
		for _, b := range infos {
			require.NoError(t, p.check(r.disk(0).id, eggs.BlockID(b.Id), b.Size, 0))
		}
		if names, _ := r.disk(0).diskDir.Names("tmp"); len(names) != 0 {
			t.Fatal(names)
		}
		r.stop()
	}
}

// child puts and erases until it is killed or its output is closed, and prints what was proved.
func child(t *testing.T) {
	r := newRig(t, 0, func(c *Config) { c.Disks = []DiskConfig{{Path: os.Getenv("BLOCKD_CHILD")}} })
	base := uint64(time.Now().UnixNano()) >> 20
	var writers sync.WaitGroup
	for w := range uint64(4) {
		writers.Go(func() {
			p := r.dial()
			for n := uint64(1); ; n++ {
				id := eggs.MakeBlockID(eggs.ShardID(n%5), base<<16+w<<12+n)
				if err := p.put(r.disk(0).id, id, pattern(id, 8*pageSize)); err != nil {
					os.Stdout.WriteString("failed " + err.Error() + "\n")
					return
				}
				os.Stdout.WriteString("put " + id.String() + "\n")
				if n%3 == 0 {
					os.Stdout.WriteString("erasing " + id.String() + "\n")
					if err := p.erase(r.disk(0).id, id, 0); err != nil {
						return
					}
					os.Stdout.WriteString("erased " + id.String() + "\n")
				}
			}
		})
	}
	writers.Wait()
}
