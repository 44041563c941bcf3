package blockd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/internal/testing/require"
)

func (r *rig) segmentFiles() []string {
	files, err := filepath.Glob(filepath.Join(r.config.Disks[0].Path, "segments", "*"))
	require.NoError(r.t, err)
	return files
}

func (r *rig) hasFormat2() bool {
	id, err := disk.ReadIdentity(r.config.Disks[0].Path)
	require.NoError(r.t, err)
	return id.Segments
}

// idle lets the first disk do what it does when there are no requests.
func (r *rig) idle() {
	for range 3 {
		r.disk(0).segments.Tick()
		r.disk(0).segments.Wait()
	}
}

// TestDiskOfFormat1: a disk keeps format 1 until it gets a small block. Its block files
// are then read, listed and erased beside the records, also where a block has both.
func TestDiskOfFormat1(t *testing.T) {
	if !inSegments {
		return
	}
	r := newRig(t, 1, inFiles)
	p, d := r.dial(), r.disk(0).id
	sizes := map[eggs.BlockID]int{}
	put := func(n uint64, size int) {
		id := eggs.MakeBlockID(eggs.ShardID(n%3), n)
		sizes[id] = size
		require.NoError(t, p.put(d, id, pattern(id, size)))
	}
	for n := uint64(2); n < 20; n += 2 {
		put(n, 2*pageSize)
	}
	r.config.Segments = true
	r.restart()
	p = r.dial()
	put(20, segment.MaxBlock+pageSize)
	if names, _ := os.ReadDir(r.config.Disks[0].Path); r.hasFormat2() || len(names) != 4 {
		t.Fatal("something new was written:", names)
	}
	for n := uint64(1); n < 20; n += 2 {
		put(n, pageSize)
	}
	put(21, segment.MaxBlock)
	put(2, 2*pageSize) // repeated across the upgrade
	if !r.hasFormat2() || len(r.segmentFiles()) != 1 {
		t.Fatal("format 1, or segments", r.segmentFiles())
	}
	r.restart()
	p = r.secure()
	for _, limit := range []uint32{1, 2, 5, 21, 0} {
		infos, err := p.list(d, limit)
		require.NoError(t, err)
		var keys []uint64
		for _, b := range infos {
			if keys = append(keys, listKey(eggs.BlockID(b.Id))); int(b.Size) != sizes[eggs.BlockID(b.Id)] {
				t.Fatal(b)
			}
		}
		if !slices.IsSorted(keys) || len(keys) != len(sizes) || len(slices.Compact(keys)) != len(sizes) {
			t.Fatalf("limit %d: %x", limit, keys)
		}
	}
	for id, size := range sizes {
		for _, off := range []int{0, size / 2 / pageSize * pageSize, size - pageSize} {
			got, _, err := p.get(d, id, uint32(size), uint32(off), uint32(size-off))
			if err != nil || !bytes.Equal(got, pattern(id, size)[off:]) {
				t.Fatalf("block %s from %d on: other bytes, %v", id, off, err)
			}
		}
		require.NoError(t, p.erase(d, id, 0))
		wantKind(t, p.check(d, id, uint32(size), 0), eggs.NotExist)
	}
	r.idle()
	if infos, err := p.list(d, 0); err != nil || len(infos) > 0 || len(r.segmentFiles()) > 0 {
		t.Fatal("left:", infos, err, r.segmentFiles())
	}
}

// TestNoHolePunching: a file system that can't free a part of a file keeps a file for each block, and format 1.
func TestNoHolePunching(t *testing.T) {
	var f faults
	f.set("punch", "", unix.EOPNOTSUPP)
	r := newRig(t, 1, func(c *Config) { c.Disks[0].fault = f.check })
	require.NoError(t, r.dial().put(r.disk(0).id, 1, pattern(1, pageSize)))
	if _, err := os.Stat(r.file(0, 1)); err != nil || r.hasFormat2() {
		t.Fatal(err, r.segmentFiles())
	}
}

// TestBitFlipsInRecords: check finds a flipped bit anywhere in a record, its neighbour is not affected, and a repeated
// put repairs it.
func TestBitFlipsInRecords(t *testing.T) {
	if !inSegments {
		return
	}
	r := newRig(t, 1)
	p, d, data := r.dial(), r.disk(0).id, pattern(5, 2*pageSize)
	cert := certFor(d, 5, data)
	require.NoError(t, p.put(d, 5, data))
	require.NoError(t, p.put(d, 6, data))
	file, err := os.OpenFile(r.segmentFiles()[0], os.O_RDWR, 0)
	require.NoError(t, err)
	defer file.Close()
	flip := func(at int64) {
		var b [1]byte
		_, err := file.ReadAt(b[:], at)
		require.NoError(t, err)
		_, err = file.WriteAt([]byte{b[0] ^ 1}, at)
		require.NoError(t, err)
	}
	for _, at := range []int64{0, 8, 16, 24, 32, 36, 40, 48, 52, 56, 64, 2000, 4095, 4096, 3*pageSize - 1} {
		flip(at)
		wantKind(t, p.check(d, 5, cert.Size, 0), eggs.Corrupt)
		_, _, err := p.get(d, 5, cert.Size, 0, cert.Size)
		wantKind(t, err, eggs.Corrupt)
		require.NoError(t, p.check(d, 6, cert.Size, cert.CRC))
		flip(at)
	}
	wantKind(t, p.check(d, 5, cert.Size, 1), eggs.Corrupt)
	wantKind(t, p.check(d, 5, pageSize, 0), eggs.Corrupt)
	flip(0)
	require.NoError(t, p.put(d, 5, data))
	require.NoError(t, p.check(d, 5, cert.Size, cert.CRC))
}

// TestSmallBlocksFillADisk: small blocks fill a small disk up to the reserve and no further. Erasing them works when
// others have taken the rest, and all space comes back.
func TestSmallBlocksFillADisk(t *testing.T) {
	const reserve, size = 2 << 20, 15 * pageSize
	dir := tmpfs(t, "8m")
	r := newRig(t, 1, func(c *Config) { c.Reserve, c.Disks[0].Path = reserve, filepath.Join(dir, "a") })
	p, d, data := r.dial(), r.disk(0).id, pattern(1, size)
	free := func() uint64 {
		space, err := r.disk(0).diskDir.Space()
		require.NoError(t, err)
		return space.Free
	}
	require.NoError(t, p.erase(d, 1, 0)) // the journal allocates ahead
	before := free()
	n := uint64(0)
	for ; ; n++ {
		if err := p.put(d, eggs.MakeBlockID(2, n+1), data); err != nil {
			wantKind(t, err, eggs.NoSpace)
			break
		}
	}
	if st := r.measured()[0]; free() < reserve || n*(size+pageSize) < (before-reserve)*95/100 || st.Blocks != n {
		t.Fatalf("%d blocks fit, %d of %d bytes are free: %v", n, free(), before, st)
	}
	hog := filepath.Join(dir, "log")
	if err := os.WriteFile(hog, make([]byte, free()+pageSize), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	r.restart()
	p = r.dial()
	for i := range n {
		require.NoError(t, p.erase(d, eggs.MakeBlockID(2, i+1), 0))
		if free() < (i+1)*size-min((i+1)*size, 300<<10) {
			t.Fatalf("%d bytes are free after %d erasures", free(), i+1)
		}
	}
	require.NoError(t, os.Remove(hog))
	r.idle()
	if st := r.status(0); free() < before-4*pageSize || len(r.segmentFiles()) > 0 || !st.Writable {
		t.Fatalf("%d of %d bytes are free: %v, %v", free(), before, r.segmentFiles(), st)
	}
}

// TestDeletedSegment: puts into a file that somebody has deleted must not go on being proved. Only its blocks are
// lost: the disk once stopped serving.
func TestDeletedSegment(t *testing.T) {
	if !inSegments {
		return
	}
	r := newRig(t, 1)
	d := r.disk(0).id
	require.NoError(t, r.dial().put(d, 1, pattern(1, pageSize)))
	require.NoError(t, os.Remove(r.segmentFiles()[0]))
	if st := r.measured()[0]; !st.Writable || !st.LostBlocks {
		t.Fatal(st)
	}
	require.NoError(t, r.dial().put(d, 2, pattern(2, pageSize)))
	r.restart()
	wantKind(t, r.dial().check(d, 1, pageSize, 0), eggs.NotExist)
	require.NoError(t, r.dial().check(d, 2, pageSize, 0))
}

// TestLongJournalDuringRebuild: the disk is served even if its journal has more erases than may wait for the index.
func TestLongJournalDuringRebuild(t *testing.T) {
	if !inSegments {
		return
	}
	var hold atomic.Bool
	gate := make(chan struct{})
	r := newRig(t, 1, func(c *Config) {
		c.Disks[0].limits = segment.Options{SegmentBytes: 2 * pageSize, MaxPostponed: 1}
		c.Disks[0].fault = func(op, name string) error {
			if hold.Load() && op == "read" && strings.Contains(name, "segments/") {
				<-gate
			}
			return nil
		}
	})
	defer close(gate)
	p, d := r.dial(), r.disk(0).id
	for n := range uint64(36) { // more segments than a start waits for
		require.NoError(t, p.put(d, eggs.MakeBlockID(1, n+1), pattern(1, pageSize)))
	}
	require.NoError(t, errors.Join(p.erase(d, eggs.MakeBlockID(1, 1), 0), p.erase(d, eggs.MakeBlockID(1, 2), 0)))
	r.stop()
	require.NoError(t, os.RemoveAll(filepath.Join(r.config.Disks[0].Path, "index")))
	hold.Store(true)
	r.start()
	require.NoError(t, r.disk(0).serving(true))
}

// TestErasesBeforeJournalDamage: the records before the damage are replayed.
func TestErasesBeforeJournalDamage(t *testing.T) {
	r := newRig(t, 1)
	d := r.disk(0).id
	require.NoError(t, r.dial().put(d, 1, pattern(1, pageSize)))
	r.stop()
	b := record{kind: kindErased, id: 1}.append(journalHead(d), 0)
	b = record{kind: kindErased, id: 2}.append(append(b, make([]byte, recordBytes)...), 2)
	require.NoError(t, os.WriteFile(r.journalPath(), b, 0o644))
	r.start()
	wantKind(t, r.disk(0).serving(true), eggs.BadDisk)
	wantKind(t, r.dial().check(d, 1, pageSize, 0), eggs.NotExist)
}
