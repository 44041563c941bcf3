package blockd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// promise is what the disk has proved about a block.
type promise int

const (
	stored    promise = iota + 1 // it is there
	erased                       // it is gone
	undecided                    // it is there whole, or gone
)

// history puts and erases blocks so that segments fill and vanish, and index and journal are rewritten.
type history struct {
	*rig
	peer *peer

	mu       sync.Mutex
	promises map[eggs.BlockID]promise
}

func contentOf(id eggs.BlockID) []byte { return pattern(id, int(1+id>>8%3)*pageSize) }

// openTiny opens a server with limits that a few blocks reach. It is closed by the caller.
func openTiny(t *testing.T, path string, fault func(op, name string) error) *history {
	h := &history{rig: &rig{t: t, keys: testKey().Blocks()}, promises: map[eggs.BlockID]promise{}}
	h.config = Config{Auth: h.keys, ProbeInterval: 1 << 60, Segments: inSegments}
	h.config.Disks = []DiskConfig{{
		Path: path, fault: fault, limits: segment.Options{SegmentBytes: 24 * pageSize, MemEntries: 4},
	}}
	h.open()
	return h
}

func (h *history) open() {
	var err error
	h.server, err = Open(h.config)
	require.NoError(h.t, err)
	if j := h.disk(0).journal; j != nil {
		j.least, j.rewrite = 4, 4
	}
	here, there := net.Pipe()
	h.t.Cleanup(func() { here.Close() }) // a closed server would linger with its refusal
	go h.server.ServeConn(there)
	h.peer = &peer{h.t, here, h.keys}
}

func (h *history) promise(id eggs.BlockID, p promise) (old promise) {
	h.mu.Lock()
	defer h.mu.Unlock()
	old, h.promises[id] = h.promises[id], p
	return old
}

func (h *history) put(n uint64) {
	id := eggs.MakeBlockID(1, n)
	if h.promises[id] == 0 {
		h.promise(id, undecided)
	}
	data := contentOf(id)
	cert := certFor(h.disk(0).id|1, id, data)
	sent := make(chan error, 1) // a pipe has no buffer, and an error comes before the data are read
	go func() { sent <- h.peer.send(putRequest(onWire(cert, h.keys.WriteMAC(cert))), sumsOf(data), data) }()
	if _, err := h.peer.receive(); err == nil {
		h.promise(id, stored)
	}
	require.NoError(h.t, <-sent)
}

// putFiles commits block files in one batch, as a hard disk does.
func (h *history) putFiles(ids ...eggs.BlockID) {
	s := h.disk(0)
	var files []*receivedFile
	for _, id := range ids {
		if h.promises[id] == 0 {
			h.promise(id, undecided)
		}
		if s.serving(true) != nil {
			continue
		}
		data := contentOf(id)
		f, err := s.writeFile(certFor(s.id, id, data), sumsOf(data), func(t *disk.Temp) error {
			_, err := t.Write(data)
			return err
		})
		if err == nil {
			files = append(files, f)
		}
	}
	s.commitFiles(files...)
	for _, f := range files {
		if f.err == nil {
			h.promise(f.block, stored)
		}
	}
}

// putThree puts the blocks from n on together. A batch of files also has one of them twice, and one of another shard.
func (h *history) putThree(n uint64) {
	ids := []eggs.BlockID{eggs.MakeBlockID(1, n), eggs.MakeBlockID(1, n+1), eggs.MakeBlockID(1, n+2)}
	if !inSegments {
		h.putFiles(append(ids, ids[0], eggs.MakeBlockID(2, n))...)
		return
	}
	j := &joined{}
	for _, id := range ids {
		if j.add(h.peer.writeCert(h.disk(0).id|1, id, contentOf(id)), contentOf(id)); h.promises[id] == 0 {
			h.promise(id, undecided)
		}
	}
	sent := make(chan error, 1)
	go func() { sent <- h.peer.send(j.request(), j.payload...) }()
	reply, _ := h.peer.receive()
	for _, put := range reply.GetPuts() {
		if put.Proof != nil {
			h.promise(eggs.BlockID(put.Proof.Block), stored)
		}
	}
	require.NoError(h.t, <-sent)
}

// erase raises the mark past the block, so that the journal may forget it.
func (h *history) erase(n uint64) {
	id := eggs.MakeBlockID(1, n)
	h.promise(id, undecided)
	if h.peer.erase(h.disk(0).id|1, id, uint64(eggs.MakeBlockID(1, n+1))) == nil {
		h.promise(id, erased)
	}
}

// run calls between after each step.
func (h *history) run(between func()) {
	step := func(f func(uint64), numbers ...uint64) {
		for _, n := range numbers {
			f(n)
			between()
			if s := h.disk(0).segments; s != nil {
				s.Wait()
			}
		}
	}
	restart := func(killed uint64) {
		if s := h.disk(0).segments; s != nil && killed == 1 {
			s.Close(false)
		}
		h.server.Close()
		h.open()
	}
	idle := func(uint64) {
		if h.disk(0).serving(false) == nil {
			h.idle()
		}
	}
	step(h.put, 1, 2, 3, 2, 4, 5)
	step(h.putThree, 6, 8) // the second repeats a block, and they fill a segment
	step(h.put, 3, 11, 12)
	step(h.erase, 1, 2, 3)
	step(h.put, 13, 12)
	h.config.Disks[0].Class = eggs.ClassHDD
	step(restart, 1)
	step(h.erase, 4, 5, 6, 7, 8)
	step(h.put, 14, 15, 16, 13, 17, 18, 19)
	step(h.putThree, 20)
	step(restart, 0)
	step(h.erase, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22)
	step(h.put, 23)
	step(h.erase, 23)
	step(idle, 0)
	step(h.put, 24)
}

// checkDisk starts a disk, with its index and then without. It must keep its promises, and be empty in the end.
func checkDisk(t *testing.T, path string, promises map[eggs.BlockID]promise) {
	t.Helper()
	for _, last := range []bool{false, true} {
		h := openTiny(t, path, nil)
		defer h.server.Close()
		s := h.disk(0)
		require.NoError(t, s.serving(true))
		if len(h.segmentFiles()) > 0 && !s.diskDir.Identity().Segments {
			t.Fatal("a disk of format 1 has segments")
		}
		s.segments.Wait()
		s.segments.Losses.Check()
		s.segments.Wait()
		if len(h.segmentFiles()) > 0 && s.segments.Losses.Pending() {
			t.Fatalf("the disk reports lost blocks, index deleted %v", last)
		}
		there := int64(0)
		for id, promised := range promises {
			switch err := s.verify(certFor(s.id, id, contentOf(id)), func() {}); {
			case err == nil && promised != erased:
				there++
				promises[id] = stored
			case errors.Is(err, eggs.NotExist) && promised != stored:
				promises[id] = erased
			default:
				t.Fatalf("block %s with promise %d, index deleted %v: %v", id, promised, last, err)
			}
		}
		if inSegments && s.segments.Blocks() != there {
			t.Fatalf("%d blocks are there, %d are counted", there, s.segments.Blocks())
		}
		if last {
			h.put(100)
			promises[eggs.MakeBlockID(1, 100)] = stored
			for id := range promises {
				require.NoError(t, s.erase(record{kind: kindErased, id: id}))
			}
			if h.idle(); len(h.segmentFiles()) > 0 {
				t.Fatal("left:", h.segmentFiles())
			}
		}
		h.server.Close()
		require.NoError(t, os.RemoveAll(filepath.Join(path, "index")))
	}
	require.NoError(t, os.RemoveAll(path))
}

// inode is a file or a directory, with what was synced of it.
type inode struct {
	file  *os.File // kept open, so that it can be read and keeps its number
	data  []byte
	names map[string]*inode // nil for a file
}

// volatileDisk follows the syncs in a directory, and makes the images that a power failure can leave.
type volatileDisk struct {
	t      *testing.T
	root   string
	rng    *rand.Rand
	inodes map[uint64]*inode
}

// at returns nil if the path does not exist.
func (v *volatileDisk) at(path string) *inode {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	st, _ := file.Stat()
	number := st.Sys().(*syscall.Stat_t).Ino
	if v.inodes[number] != nil {
		file.Close()
	} else if v.inodes[number] = (&inode{file: file}); st.IsDir() {
		v.inodes[number].names = map[string]*inode{}
	}
	return v.inodes[number]
}

func (v *volatileDisk) list(path string) map[string]*inode {
	names := map[string]*inode{}
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		if i := v.at(filepath.Join(path, e.Name())); i != nil {
			names[e.Name()] = i
		}
	}
	return names
}

func (i *inode) read() []byte {
	b, _ := io.ReadAll(io.NewSectionReader(i.file, 0, 1<<30))
	return b
}

func (v *volatileDisk) sync(name string) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(v.root, name)
	}
	if i := v.at(name); i.names != nil {
		i.names = v.list(name)
	} else {
		i.data = i.read()
	}
}

// image adds the files below dir to files. Each name and sector that was not synced survives with a probability.
func (v *volatileDisk) image(files map[string][]byte, dir string, survives float64) {
	path := filepath.Join(v.root, dir)
	old, now := v.at(path).names, v.list(path)
	all := maps.Clone(old)
	maps.Copy(all, now)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		i := old[name]
		if v.rng.Float64() < survives {
			i = now[name]
		}
		switch name = filepath.Join(dir, name); {
		case i == nil:
		case i.names != nil:
			files[name+"/"] = nil
			v.image(files, name, survives)
		default:
			files[name] = v.mix(i.data, i.read(), survives)
		}
	}
}

func (v *volatileDisk) mix(old, now []byte, survives float64) []byte {
	if bytes.Equal(old, now) {
		return old
	}
	size := len(old)
	if v.rng.Float64() < survives {
		size = len(now)
	}
	b := make([]byte, size)
	copy(b, old)
	unit := []int{512, pageSize}[v.rng.IntN(2)]
	for at := 0; at < min(size, len(now)); at += unit {
		if v.rng.Float64() < survives {
			copy(b[at:], now[at:min(at+unit, len(now))])
		}
	}
	return b
}

// restore writes an image, with holes for pages of zeros.
func restore(t *testing.T, path string, files map[string][]byte) {
	for name, b := range files {
		require.NoError(t, os.MkdirAll(filepath.Join(path, filepath.Dir(name)), fs.ModePerm))
		if strings.HasSuffix(name, "/") {
			continue
		}
		file, err := os.Create(filepath.Join(path, name))
		require.NoError(t, err)
		for at := 0; at < len(b); at += pageSize {
			if page := b[at:min(at+pageSize, len(b))]; !bytes.Equal(page, zeros[:pageSize]) {
				_, err = file.WriteAt(page, int64(at))
				require.NoError(t, err)
			}
		}
		require.NoError(t, errors.Join(file.Truncate(int64(len(b))), file.Close()))
	}
}

// TestPowerLoss cuts the power before every call that changes the disk, and after every proof. None, some or all of
// what was not synced survives. The fixed seed checks half of these crashes.
func TestPowerLoss(t *testing.T) {
	top := tmpfs(t, "64m")
	v := &volatileDisk{t: t, root: filepath.Join(top, "disk"), rng: seed.Rand(t, 0), inodes: map[uint64]*inode{}}
	type crash struct {
		when     string
		files    map[string][]byte
		promises map[eggs.BlockID]promise
	}
	var mu sync.Mutex
	var crashes []crash
	var h *history
	cut := func(op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if h != nil && slices.Contains([]string{"sync", "write", "truncate", "rename", "remove", "punch", "proof"}, op) {
			h.mu.Lock()
			defer h.mu.Unlock()
			for _, survives := range []float64{0, 0.5, 0.9, 1} {
				if v.rng.IntN(seed.Sample(t, byLayout(24, 80), seed.Effort(2, 1))) == 0 {
					c := crash{fmt.Sprint(op, " ", name, ", ", survives), map[string][]byte{}, maps.Clone(h.promises)}
					v.image(c.files, ".", survives)
					crashes = append(crashes, c)
				}
			}
		}
		if op == "sync" {
			v.sync(name)
		}
		return nil
	}
	opened := openTiny(t, v.root, cut)
	mu.Lock()
	h = opened
	mu.Unlock()
	h.run(func() { cut("proof", "") })
	h.server.Close()
	for _, i := range v.inodes {
		i.file.Close()
	}
	if slices.Contains(slices.Collect(maps.Values(h.promises)), undecided) {
		t.Fatal("a request has failed:", h.promises)
	}
	when := ""
	defer func() { t.Logf("%d crashes, the last one at %s", len(crashes), when) }()
	for _, c := range crashes {
		when = c.when
		restore(t, filepath.Join(top, "image"), c.files)
		checkDisk(t, filepath.Join(top, "image"), c.promises)
	}
}

// TestFailureAtEachCall fails one call after the other. Whatever was proved before and after it holds after a restart.
// The history repeats each kind of request, so the fixed seed fails only every third call.
func TestFailureAtEachCall(t *testing.T) {
	path, rng := filepath.Join(tmpfs(t, "64m"), "disk"), seed.Rand(t, 0)
	when := ""
	runs := map[error]int{}
	defer func() { t.Log("runs:", runs, "the last failure:", when) }()
	stride := seed.Sample(t, byLayout(90, 200), seed.Effort(3, 1))
	for _, errno := range []error{syscall.ENOSPC, syscall.EIO} {
		for n, reached := int64(1+rng.IntN(stride)), true; reached; n += int64(stride) {
			synctest.Test(t, func(t *testing.T) { // each erase of a hard disk waits for others
				var calls atomic.Int64
				h := openTiny(t, path, func(op, name string) error {
					if calls.Add(1) != n {
						return nil
					}
					when = fmt.Sprint(errno, " at call ", n, ": ", op, " ", name)
					return errno
				})
				h.run(func() {})
				h.server.Close()
				runs[errno]++
				reached = calls.Load() >= n
				checkDisk(t, path, h.promises)
			})
		}
	}
}
