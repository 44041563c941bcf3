package segment

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// rig is a store on a directory whose calls can be counted, delayed and failed.
type rig struct {
	*Store
	t       testing.TB
	path    string
	options Options
	buf     []byte

	lock   sync.Mutex
	calls  []string // on segments
	fault  func(op, name string) error
	failed error
}

func newRig(t testing.TB, o Options) *rig {
	r := &rig{t: t, path: t.TempDir(), options: o, buf: make([]byte, MaxRecord)}
	r.options.Report = func(_, text string) { t.Log(text) }
	r.options.Failed = func(err error) { r.failed = err }
	r.open()
	t.Cleanup(func() { r.stop(false) })
	return r
}

func (r *rig) call(op, name string) error {
	r.lock.Lock()
	if strings.Contains(name, segmentsDir+"/") && r.calls != nil {
		r.calls = append(r.calls, op)
	}
	fault := r.fault
	r.lock.Unlock()
	if fault == nil {
		return nil
	}
	return fault(op, name)
}

func (r *rig) setFault(f func(op, name string) error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.fault = f
}

// failAll fails an operation on the files whose names contain a text.
func (r *rig) failAll(op, in string, err error) {
	r.setFault(func(o, name string) error {
		if o == op && strings.Contains(name, in) {
			return err
		}
		return nil
	})
}

// holdNext blocks the next call of an operation on a segment until release is called.
func (r *rig) holdNext(op string) (release func()) {
	gate := make(chan struct{})
	r.setFault(func(o, name string) error {
		if o == op && strings.Contains(name, segmentsDir+"/") {
			r.setFault(nil)
			<-gate
		}
		return nil
	})
	return func() { close(gate) }
}

// wantCalls checks which calls f makes on segments.
func (r *rig) wantCalls(want string, f func()) {
	r.t.Helper()
	r.lock.Lock()
	r.calls = []string{}
	r.lock.Unlock()
	f()
	r.lock.Lock()
	defer r.lock.Unlock()
	if got := strings.Join(r.calls, " "); got != want {
		r.t.Fatalf("calls %q, want %q", got, want)
	}
	r.calls = nil
}

func (r *rig) open() {
	r.t.Helper()
	dir, err := disk.Open(disk.Options{Path: r.path, Fault: r.call})
	require.NoError(r.t, err)
	r.options.Cache, r.failed = NewCache(), nil
	r.Store, err = Open(dir, r.options)
	require.NoError(r.t, err)
}

func (r *rig) stop(save bool) {
	r.Close(save)
	r.dir.Close()
}

func (r *rig) restart(save bool) {
	r.stop(save)
	r.open()
	r.Wait()
}

func (r *rig) idle() {
	for range 3 {
		r.Tick()
		r.Wait()
	}
}

func (r *rig) files(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(r.path, pattern))
	require.NoError(r.t, err)
	return files
}

func (r *rig) removeIndex() { require.NoError(r.t, os.RemoveAll(filepath.Join(r.path, indexDir))) }

// allocated returns the bytes that the files take.
func (r *rig) allocated(pattern string) (n int64) {
	for _, name := range r.files(pattern) {
		var st syscall.Stat_t
		require.NoError(r.t, syscall.Stat(name, &st))
		n += st.Blocks * 512
	}
	return n
}

func block(n int) eggs.BlockID { return eggs.MakeBlockID(eggs.ShardID(n%7), uint64(n)) }

func content(n, pages int) []byte {
	b := make([]byte, pages*pageSize)
	for at := 0; at < len(b); at += 512 {
		le.PutUint64(b[at:], uint64(n)<<32+uint64(at))
	}
	return b
}

// enqueue builds the record in buf, which is aligned.
func (r *rig) enqueue(n int, data, buf []byte) *Put {
	var table []byte
	for page := range slices.Chunk(data, pageSize) {
		table = le.AppendUint32(table, checksum(page))
	}
	return r.Enqueue(block(n), checksum(data), [16]byte{}, table, append(buf[:HeaderBytes], data...))
}

func (r *rig) putData(n int, data []byte) error {
	if _, err := r.Accepts(); err != nil {
		return err
	}
	return r.enqueue(n, data, r.buf).Wait()
}

// put stores blocks of one page.
func (r *rig) put(numbers ...int) {
	r.t.Helper()
	for _, n := range numbers {
		require.NoError(r.t, r.putData(n, content(n, 1)))
	}
}

// putMany stores the blocks [from, to) of one page, in large batches.
func (r *rig) putMany(from, to int) {
	r.t.Helper()
	const record = HeaderBytes + pageSize
	buf := make([]byte, maxBatch*record)
	for from < to {
		_, err := r.Accepts()
		require.NoError(r.t, err)
		var puts []*Put
		for ; from < to && len(puts) < maxBatch; from++ {
			puts = append(puts, r.enqueue(from, content(from, 1), buf[len(puts)*record:]))
		}
		for _, p := range puts {
			require.NoError(r.t, p.Wait())
		}
	}
}

func (r *rig) get(n, pages int) error {
	size := uint32(pages * pageSize)
	b, err := r.Read(block(n), size, 0, size, r.buf)
	if err == nil && !bytes.Equal(b.Data, content(n, pages)) {
		return eggs.E("get", eggs.Corrupt, "other bytes")
	}
	return err
}

// want checks that exactly these blocks of one page are listed, counted and readable.
func (r *rig) want(numbers ...int) {
	r.t.Helper()
	var want, got []uint64
	for _, n := range numbers {
		if err := r.get(n, 1); err != nil {
			r.t.Fatalf("block %d: %v", n, err)
		}
		want = append(want, keyOf(block(n)))
	}
	for after := eggs.BlockID(0); ; after = idOf(got[len(got)-1]) {
		blocks, err := r.List(after, 100)
		require.NoError(r.t, err)
		for _, b := range blocks {
			got = append(got, keyOf(b.Block))
		}
		if len(blocks) < 100 {
			break
		}
	}
	if slices.Sort(want); !slices.Equal(got, want) || r.Blocks() != int64(len(want)) {
		r.t.Fatalf("%d blocks are counted, and %d listed; want %d, or others", r.Blocks(), len(got), len(want))
	}
}

func (r *rig) flip(path string, at int64) {
	b, err := os.ReadFile(path)
	require.NoError(r.t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(r.t, err)
	defer file.Close()
	at = (at + int64(len(b))) % int64(len(b))
	_, err = file.WriteAt([]byte{b[at] ^ 1}, at)
	require.NoError(r.t, err)
}

func wantKind(t testing.TB, err error, k eggs.Kind) {
	t.Helper()
	if !errors.Is(err, k) {
		t.Fatalf("%v, want kind %q", err, k)
	}
}

func numbers(from, to int) (all []int) {
	for ; from < to; from++ {
		all = append(all, from)
	}
	return all
}

// TestFormatIsFrozen: the bytes of a sealed segment must not change by accident.
func TestFormatIsFrozen(t *testing.T) {
	r := newRig(t, Options{})
	if len(r.files("*")) != 2 {
		t.Fatal("an empty store has files:", r.files("*"))
	}
	r.put(1, 2)
	r.stop(true)
	path := r.files("segments/00000001-*")[0]
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	_, salt, _ := parseName(filepath.Base(path))
	var want, footer []byte
	for i := range 2 {
		data, at := content(i+1, 1), len(want)
		written := got[at+24 : at+32]
		want = le.AppendUint64(append(want, "EGGSREC\x01"...), uint64(i+1)*0x101)
		want = append(le.AppendUint64(want, uint64(r.dir.Identity().Disk)), written...)
		want = le.AppendUint64(le.AppendUint32(le.AppendUint32(want, 4096), checksum(data)), salt)
		want = le.AppendUint64(le.AppendUint32(le.AppendUint32(want, uint32(2*i)), uint32(2*i)), 0)
		want = append(le.AppendUint32(want, checksum(data)), make([]byte, 4092-68)...)
		want = append(le.AppendUint32(want, checksum(want[at:])), data...)
		footer = append(le.AppendUint64(footer, uint64(i+1)<<56+uint64(i+1)), written...)
		footer = append(footer, 1, 0, 0, 0, byte(2*i), 0, 2, 0)
	}
	footer = append(append(footer, make([]byte, 4096-48-32)...), "EGGSFTR\x01"...)
	footer = le.AppendUint64(le.AppendUint32(le.AppendUint64(footer, salt), 2), 0)
	want = append(append(want, make([]byte, 4096)...), le.AppendUint32(footer, checksum(footer))...)
	if !bytes.Equal(got, want) {
		t.Fatalf("%d bytes, which differ from the %d wanted", len(got), len(want))
	}
	records, err := Records(path)
	if err != nil || !slices.Equal(records, []Record{{0x101, 0, 4096}, {0x202, 8192, 4096}}) {
		t.Fatal(records, err)
	}
}

// TestCalls: a lone put is one write and one sync, and so are all puts that wait meanwhile. A get is one read.
func TestCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.put(1)
		for n := 100; n < 102; n++ {
			r.wantCalls("write sync", func() { require.NoError(t, r.putData(n, content(n, 27))) })
		}
		r.wantCalls("open read", func() { require.NoError(t, r.get(100, 27)) })
		r.wantCalls("read", func() { require.NoError(t, r.get(101, 27)) })
		r.wantCalls("write sync write sync", func() {
			release := r.holdNext("sync")
			for n := 2; n < 12; n++ {
				go func() {
					if err := r.enqueue(n, content(n, 1), make([]byte, 64<<10)).Wait(); err != nil {
						t.Error(err)
					}
				}()
				synctest.Wait()
			}
			release()
			synctest.Wait()
		})
		for n := 1; n < 12; n++ {
			require.NoError(t, r.get(n, 1))
		}
	})
}

// TestEraseWaitsForPut: an erase that overtook an enqueued put would leave its block on the disk. Guard: Store.Erase
// waits for the puts of its block.
func TestEraseWaitsForPut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.put(1)
		release := r.holdNext("sync")
		go r.enqueue(2, content(2, 1), make([]byte, 64<<10)).Wait()
		synctest.Wait()
		go r.Erase(block(2))
		synctest.Wait()
		release()
		synctest.Wait()
		r.want(1)
	})
}

// TestReadRacesPunch: a reader whose record is punched must not report the block as damaged. Guard: Store.read looks
// the block up again if a record was doomed meanwhile.
func TestReadRacesPunch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.put(1, 2)
		for _, c := range []struct {
			meanwhile func()
			want      error
		}{{func() { r.put(1) }, nil}, {func() { require.NoError(t, r.Erase(block(1))) }, ErrNotFound}} {
			release, result := r.holdNext("read"), make(chan error)
			go func() {
				_, err := r.Read(block(1), pageSize, 0, pageSize, make([]byte, MaxRecord))
				result <- err
			}()
			synctest.Wait()
			c.meanwhile()
			release()
			if err := <-result; err != c.want {
				t.Errorf("%v, want %v", err, c.want)
			}
		}
	})
}

// TestDataLikeHeader: stored data must not pass for a record when the header before them is damaged, even with the
// right salt.
func TestDataLikeHeader(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	record, err := os.ReadFile(r.files("segments/*")[0])
	require.NoError(t, err)
	require.NoError(t, r.putData(2, record[:2*pageSize]))
	r.put(3)
	require.NoError(t, r.Erase(block(1)))
	r.stop(false)
	r.flip(r.files("segments/*")[0], 2*pageSize)
	r.open()
	r.want(3)
}

// TestRot: damage to one part of a segment hides no other record, with a footer or without. A record that is known to
// have been durable is kept although its data are damaged; the last batch may be torn, and is not.
func TestRot(t *testing.T) {
	for _, c := range []struct {
		name    string
		sealed  bool
		at      int64
		damaged int
		intact  []int
	}{
		{"header", false, 2*pageSize + 9, 0, []int{1, 3}},
		{"data", false, 3 * pageSize, 2, []int{1, 3}},
		{"torn tail", false, 5 * pageSize, 0, []int{1, 2}},
		{"header of a sealed segment", true, 2*pageSize + 9, 2, []int{1, 3}},
		{"footer", true, -pageSize + 3, 0, []int{1, 2, 3}},
		{"end of the footer", true, -30, 0, []int{1, 2, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, Options{})
			r.put(1, 2, 3)
			r.stop(c.sealed)
			r.flip(r.files("segments/*")[0], c.at)
			r.open()
			if c.damaged != 0 {
				wantKind(t, r.get(c.damaged, 1), eggs.Corrupt)
				require.NoError(t, r.Erase(block(c.damaged)))
			}
			r.want(c.intact...)
		})
	}
}

// TestTwoRecordsOfABlock: a crash can leave the record that a repeated put has replaced. The later one must not displace
// it unless that is intact. Guard: Store.adopt verifies the winner.
func TestTwoRecordsOfABlock(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	r.failAll("punch", "", syscall.ENOSPC)
	r.put(1, 2)
	r.stop(false)
	r.setFault(nil)
	r.flip(r.files("segments/*")[0], 3*pageSize)
	r.open()
	r.want(1, 2)
}

// TestUnreadableSegment: records that a start can't read must not be forgotten, or their segment removed. Nor must
// those come back that are erased meanwhile. Guard: Store.adopt punches a record whose block has a tombstone.
func TestUnreadableSegment(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.stop(false)
	r.failAll("read", "segments/", syscall.EIO)
	r.open()
	r.idle()
	r.put(3)
	require.NoError(t, errors.Join(r.Erase(block(2)), r.Checkpoint()))
	r.setFault(nil)
	r.restart(true)
	r.want(1, 3)
}

// TestWrongCount: an error in the count of a segment's records must not lose them. Guard: Store.removeEmpty scans it.
func TestWrongCount(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.active.live--
	require.NoError(t, r.Erase(block(1)))
	r.idle()
	require.NoError(t, r.get(2, 1))
}

// TestFailedPut: the record of a put that has failed is complete on the disk. It must not turn up later, when the
// journal has forgotten the erasure of its block. After an I/O error nothing is written any more.
func TestFailedPut(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1)
	r.failAll("sync", "segments/", syscall.ENOSPC)
	wantKind(t, r.putData(2, content(2, 1)), eggs.NoSpace)
	r.setFault(nil)
	r.put(3)
	require.NoError(t, r.Checkpoint())
	r.failAll("sync", "segments/", syscall.EIO)
	wantKind(t, r.putData(3, content(3, 1)), eggs.IO)
	r.setFault(nil)
	wantKind(t, r.putData(4, content(4, 1)), eggs.IO)
	wantKind(t, r.Checkpoint(), eggs.IO)
	wantKind(t, r.failed, eggs.IO)
	r.want(1, 3)
	r.removeIndex()
	r.restart(false)
	r.want(1, 3)
}

// TestCheckpointSyncsHoles: the caller forgets erasures after a checkpoint, so it must fail until their holes are
// durable. Guard: Store.checkpoint punches and syncs before it writes the index.
func TestCheckpointSyncsHoles(t *testing.T) {
	r := newRig(t, Options{})
	r.put(1, 2)
	r.failAll("punch", "", syscall.ENOSPC)
	require.NoError(t, r.Erase(block(1)))
	wantKind(t, r.Checkpoint(), eggs.NoSpace)
	r.want(2)
	r.setFault(nil)
	r.wantCalls("open punch open sync", func() { require.NoError(t, r.Checkpoint()) })
}

// TestLimitedFileSystems: the store works without direct I/O, with direct I/O that wants larger units, and after it was
// copied without holes to a file system that can't punch.
func TestLimitedFileSystems(t *testing.T) {
	r := newRig(t, Options{})
	r.failAll("direct", "", syscall.EINVAL)
	r.put(1, 2)
	r.restart(true)
	r.setFault(func(op, name string) error {
		if op != "write" || !strings.Contains(name, "segments/") {
			return nil
		}
		r.setFault(nil)
		return syscall.EINVAL
	})
	r.put(3, 4)
	require.NoError(t, r.Erase(block(1)))
	r.stop(true)
	for _, name := range r.files("segments/*") {
		b, err := os.ReadFile(name)
		require.NoError(t, errors.Join(err, os.WriteFile(name, b, 0o644)))
	}
	r.removeIndex()
	r.failAll("punch", "", syscall.EOPNOTSUPP)
	r.open()
	require.NoError(t, r.Erase(block(3)))
	r.restart(true)
	r.want(2, 4)
	require.NoError(t, errors.Join(r.Erase(block(2)), r.Erase(block(4))))
	if r.idle(); len(r.files("segments/*")) > 0 {
		t.Fatal(r.files("segments/*"))
	}
}

// TestCopyOnWrite: a hole frees its space there only with all records of its extent, so the store takes no blocks.
func TestCopyOnWrite(t *testing.T) {
	r := newRig(t, Options{})
	r.failAll("overwrite", "", syscall.EOPNOTSUPP)
	if accepts, err := r.Accepts(); accepts || err != nil {
		t.Fatal(accepts, err)
	}
}

// TestDamagedIndex: whatever happens to the index, no block is lost and none comes back.
func TestDamagedIndex(t *testing.T) {
	needs.Time(t)
	manifest := func(r *rig) string { return filepath.Join(r.path, manifestName) }
	aRun := func(r *rig) string { return r.files("index/run-*")[0] }
	for name, damage := range map[string]func(*rig){
		"deleted":          (*rig).removeIndex,
		"flipped manifest": func(r *rig) { r.flip(manifest(r), 40) },
		"empty manifest":   func(r *rig) { require.NoError(r.t, os.Truncate(manifest(r), 0)) },
		"missing run":      func(r *rig) { require.NoError(r.t, os.Remove(aRun(r))) },
		"flipped run":      func(r *rig) { r.flip(aRun(r), 40) },
		"truncated run":    func(r *rig) { require.NoError(r.t, os.Truncate(aRun(r), 100)) },
		"unreadable run":   func(r *rig) { r.failAll("read", aRun(r), syscall.EIO) },
		"segment put back": func(r *rig) {
			name := r.files("segments/*")[0]
			require.NoError(r.t, os.Rename(name, name+".away"))
			r.open()
			require.NoError(r.t, r.Checkpoint())
			r.stop(true)
			require.NoError(r.t, os.Rename(name+".away", name))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // requests outwait a rebuild, however slow the machine is
				r := newRig(t, Options{SegmentBytes: 200 * pageSize})
				r.putMany(1, 200)
				require.NoError(t, errors.Join(r.Erase(block(199)), r.Checkpoint()))
				r.stop(true)
				damage(r)
				r.open()
				require.NoError(t, r.Erase(block(1)))
				r.want(numbers(2, 199)...)
				require.NoError(t, r.Checkpoint())
				r.restart(true)
				r.want(numbers(2, 199)...)
				require.NoError(t, r.failed)
			})
		})
	}
}

// TestFailingDiskKeepsIndex: when the whole disk can't be read, a rebuild would replace a good index with an empty one.
func TestFailingDiskKeepsIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.put(1, 2)
		require.NoError(t, r.Checkpoint())
		r.failAll("read", "", syscall.EIO)
		require.NoError(t, r.Erase(block(2)))
		if err := r.get(1, 1); !disk.Unreadable(err) || r.failed == nil {
			t.Fatal(err, r.failed)
		}
		r.setFault(nil)
		require.NoError(t, r.get(1, 1))
		wantKind(t, r.get(2, 1), eggs.NotExist)
		wantKind(t, r.Checkpoint(), eggs.IO)
	})
}

// TestLongRebuild: Open does not wait for a long rebuild. Meanwhile no block is reported missing, erasures are queued,
// and the caller may not forget them.
func TestLongRebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{SegmentBytes: 2 * pageSize, MemEntries: 4})
		r.putMany(1, quickLoad+3)
		r.stop(true)
		r.removeIndex()
		release := r.holdNext("read")
		r.open()
		wantKind(t, r.get(1, 1), eggs.Unavailable)
		wantKind(t, r.putData(99, content(99, 1)), eggs.Unavailable)
		require.NoError(t, r.Erase(block(1)))
		wantKind(t, r.Checkpoint(), eggs.Unavailable)
		release()
		r.want(numbers(2, quickLoad+3)...)
	})
}

// TestRuns: a run of any size, with up to three levels, has exactly its entries.
func TestRuns(t *testing.T) {
	r := newRig(t, Options{})
	require.NoError(t, r.dir.Mkdir(indexDir))
	for _, n := range []uint64{1, fanout, fanout + 1, 2 * fanout, fanout * fanout, fanout*fanout + 1} {
		w := newRunWriter(r.dir)
		for key := range n {
			w.add(entry{key: 2*key + 2, segment: uint32(key), pages: 2})
		}
		written, err := w.finish()
		require.NoError(t, err)
		for key := uint64(1); key < 2*n+3; key++ {
			e, err := search(r.options.Cache, []*run{written}, key)
			if there := key%2 == 0 && key <= 2*n; err != nil || there != (e.key == key) {
				t.Fatalf("key %d of %d: %v, %v", key, n, e, err)
			}
		}
		count := uint64(0)
		require.NoError(t, mergeCursors([]cursor{{run: written}}, func(e entry) bool { count++; return e.key == 2*count }))
		if written.discard(); count != n {
			t.Fatalf("%d of %d entries", count, n)
		}
	}
}

// TestModel: concurrent puts, erases and reads, beside checkpoints, merges and evictions of handles, between restarts.
// In the end all space comes back.
func TestModel(t *testing.T) {
	r := newRig(t, Options{SegmentBytes: 64 * pageSize, MemEntries: 8})
	const workers = 4
	var there [workers]map[int]bool
	for round := range seed.Sample(t, 4, 40) {
		r.options.Cache.mu.Lock()
		r.options.Cache.limit = 2
		r.options.Cache.mu.Unlock()
		var wg sync.WaitGroup
		for w := range workers {
			if there[w] == nil {
				there[w] = map[int]bool{}
			}
			rng := seed.Rand(t, uint64(round*workers+w))
			wg.Go(func() { work(&rig{Store: r.Store, t: t, buf: make([]byte, MaxRecord)}, rng, 1000*w, there[w]) })
		}
		wg.Wait()
		require.NoError(t, r.Checkpoint())
		if r.stop(round%2 == 0); round%3 == 2 {
			r.removeIndex()
		}
		r.open()
		r.Wait()
		var all []int
		for _, m := range there {
			all = slices.AppendSeq(all, maps.Keys(m))
		}
		r.want(all...)
	}
	for _, m := range there {
		for n := range m {
			require.NoError(t, r.Erase(block(n)))
		}
	}
	if r.idle(); len(r.files("segments/*")) > 0 || len(r.files("index/*")) != 2 || r.failed != nil {
		t.Fatal(r.files("*/*"), r.failed)
	}
}

func work(r *rig, rng *rand.Rand, base int, there map[int]bool) {
	for range 60 {
		n := base + 1 + rng.IntN(40)
		var err error
		switch rng.IntN(6) {
		case 0, 1:
			err = r.Erase(block(n))
			delete(there, n)
		case 2:
			r.Tick()
		default:
			err, there[n] = r.putData(n, content(n, 1)), true
		}
		n = base + 1 + rng.IntN(40)
		if got := r.get(n, 1); err != nil || there[n] && got != nil || !there[n] && got != ErrNotFound {
			r.t.Errorf("%v; block %d is there %v: %v", err, n, there[n], got)
		}
	}
}

// Record says where a block lies in a segment.
type Record struct {
	Block  eggs.BlockID
	Offset int64  // of the header
	Size   uint32 // of the data, which follow after HeaderBytes
}

// Records scans a segment file for the records that are not erased.
func Records(path string) ([]Record, error) {
	number, salt, ok := parseName(filepath.Base(path))
	if !ok {
		return nil, &eggs.Error{Op: "segment.Records", Name: path, Kind: eggs.Invalid}
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var records []Record
	c := &scanner{number: number, salt: salt, file: file, readAt: file.ReadAt}
	_, err = c.scan(0, func(r found) { records = append(records, Record{idOf(r.key), r.offset(), r.size()}) })
	return records, err
}
