package blockd

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const (
	sweptID   = 7 << 8
	sweptCell = 256 << 10
)

// sweepRig is a hard disk with one block file of four cells.
type sweepRig struct {
	*rig
	data []byte
	warm atomic.Bool                           // otherwise no page counts as cached, also on tmpfs
	hook atomic.Pointer[func(op string) error] // sees the calls on the block's file
}

func runSweeps(t *testing.T, test func(t *testing.T, r *sweepRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &sweepRig{data: pattern(sweptID, 4*sweptCell)}
		r.rig = newPipeRig(t, 1, inFiles, func(c *Config) {
			c.Disks[0].Class = eggs.ClassHDD
			c.Disks[0].fault = func(op, name string) error {
				if op == "cached" && !r.warm.Load() {
					return unix.ENODEV
				}
				if hook := r.hook.Load(); hook != nil && strings.HasSuffix(name, nameOf(sweptID)) {
					return (*hook)(op)
				}
				return nil
			}
		})
		require.NoError(t, r.pipe().put(r.disk(0).id, sweptID, r.data))
		test(t, r)
	})
}

func (r *sweepRig) onCall(hook func(op string) error) { r.hook.Store(&hook) }

// ask sends a get, and reads the frames up to its admission.
func (r *sweepRig) ask(priority wire.BlockRequest_Priority, get *wire.GetBlock) *peer {
	p, cert := r.pipe(), certFor(r.disk(0).id, sweptID, r.data)
	get.Certificate = onWire(cert, r.keys.ReadMAC(cert))
	require.NoError(r.t, p.send(&wire.BlockRequest{Op: &wire.BlockRequest_Get{Get: get}, Priority: priority}))
	for admitted := priority == wire.BlockRequest_CLIENT; !admitted; {
		reply, err := p.receive()
		require.NoError(r.t, err)
		admitted = reply.Admitted
	}
	synctest.Wait()
	return p
}

// expect reads the answer to a get of whole pages.
func (r *sweepRig) expect(p *peer, off, n uint32) {
	r.t.Helper()
	_, err := p.receive()
	require.NoError(r.t, err)
	want := slices.Concat(sumsOf(r.data[off:off+n]), r.data[off:off+n])
	got := make([]byte, len(want))
	_, err = io.ReadFull(p.nc, got)
	require.NoError(r.t, err)
	if !bytes.Equal(got, want) {
		r.t.Fatalf("wrong bytes or checksums for %d bytes at %d", n, off)
	}
	synctest.Wait()
}

func (r *sweepRig) read(get *wire.GetBlock) {
	r.t.Helper()
	r.expect(r.ask(wire.BlockRequest_CLIENT, get), get.Offset, get.Length)
}

// A hard disk returns any range, and finds a damaged or truncated block.
func TestSweepReads(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		p, d, size := r.pipe(), r.disk(0).id, uint32(len(r.data))
		for _, n := range []uint32{pageSize, copyBytes + pageSize, transferBytes + pageSize, size} {
			r.read(&wire.GetBlock{Offset: size - n, Length: n})
			r.read(&wire.GetBlock{Length: n, Stream: true})
		}
		r.warm.Store(true)
		r.read(&wire.GetBlock{Length: size})
		require.NoError(t, p.check(d, sweptID, size, 0))
		wantKind(t, p.check(d, sweptID+1, size, 0), eggs.NotExist)
		file, err := os.OpenFile(r.file(0, sweptID), os.O_WRONLY, 0)
		require.NoError(t, err)
		defer file.Close()
		_, err = file.WriteAt([]byte{^r.data[sweptCell]}, sweptCell)
		require.NoError(t, err)
		wantKind(t, p.check(d, sweptID, size, 0), eggs.Corrupt)
		require.NoError(t, file.Truncate(sweptCell))
		_, _, err = p.get(d, sweptID, size, 0, size)
		wantKind(t, err, eggs.Corrupt)
	})
}

// The disk is asked for pages and checksums before the first wait. Waiting for the checksums first costs a second seek.
func TestSweepAsksBeforeWaiting(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		var calls []string
		r.onCall(func(op string) error {
			calls = append(calls, op)
			return nil
		})
		r.read(&wire.GetBlock{Length: sweptCell})
		if !slices.Equal(slices.Compact(slices.Clone(calls)), []string{"open", "ahead", "read", "uncache"}) {
			t.Errorf("calls: %v", calls)
		}
	})
}

// A lost sector makes the block bad and leaves the connection usable, whichever read of a sweep meets it.
func TestSweepUnreadable(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		p, size := r.pipe(), uint32(len(r.data))
		for good := range int32(5) { // two waits, the header, and two copies
			var reads atomic.Int32
			r.onCall(func(op string) error {
				if op == "read" && reads.Add(1) > good {
					return unix.EIO
				}
				return nil
			})
			_, _, err := p.get(r.disk(0).id, sweptID, size, 0, size)
			wantKind(t, err, eggs.Corrupt)
			synctest.Wait()
		}
	})
}

// A disk does one sweep for repair at a time. Clients don't wait for it, and a peer that reads nothing holds no turn.
func TestOneRepairSweep(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		var reads atomic.Int32
		resume := make(chan struct{})
		r.onCall(func(op string) error {
			if op == "read" && reads.Add(1) == 1 {
				<-resume
			}
			return nil
		})
		slow := r.ask(wire.BlockRequest_REPAIR, &wire.GetBlock{Length: sweptCell})
		next := r.ask(wire.BlockRequest_REPAIR, &wire.GetBlock{Offset: sweptCell, Length: sweptCell})
		if n := reads.Load(); n != 1 {
			t.Errorf("%d reads during the first sweep", n)
		}
		r.read(&wire.GetBlock{Offset: 2 * sweptCell, Length: sweptCell})
		close(resume)
		r.expect(next, sweptCell, sweptCell)
		r.expect(slow, 0, sweptCell)
	})
}

// A stream's block is dropped shortly after its last cell, or when the stream is abandoned. The test counts calls,
// since the kernel may evict or keep any page.
func TestStreamPagesAreDropped(t *testing.T) {
	for cells, wait := range map[uint32]time.Duration{1: streamIdle, 4: streamLinger} {
		runSweeps(t, func(t *testing.T, r *sweepRig) {
			var dropped atomic.Bool
			r.onCall(func(op string) error {
				dropped.CompareAndSwap(false, op == "uncache")
				return nil
			})
			for i := range 2 * cells { // each cell twice, as around a dead disk
				r.read(&wire.GetBlock{Offset: i / 2 * sweptCell, Length: sweptCell, Stream: true})
			}
			time.Sleep(wait - time.Millisecond)
			early := dropped.Load()
			time.Sleep(2 * time.Millisecond)
			if early || !dropped.Load() {
				t.Errorf("%d cells: dropped before %v: %v, and after: %v", cells, wait, early, dropped.Load())
			}
		})
	}
}

// Only pages that were loaded for their first use are dropped, and a read by repair or scrub is no use.
func TestSweepKeepsWhatIsReadOften(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		const pages, hot = rangePages, 5
		cached := make([]bool, pages)
		cached[hot] = true
		for i, c := range []struct{ counts, dropped bool }{{false, true}, {true, true}, {false, true}, {true, false}} {
			w := &sweep{s: r.disk(0), cert: auth.BlockCert{Size: sweptCell}, end: pages, ahead: pages, counts: c.counts}
			swept.join(w, cached)
			states := swept.leave(w)
			for page := range sweptCell / pageSize {
				want := c.dropped && page < pages && page != hot
				if got := states[page]&pageTransient != 0; got != want {
					t.Fatalf("read %d: page %d is dropped: %v", i, page, got)
				}
			}
		}
	})
}

// A disk reads a block ahead once, and no more than maxAhead. Finished and abandoned streams make room.
func TestReadAheadIsBounded(t *testing.T) {
	runSweeps(t, func(t *testing.T, r *sweepRig) {
		const size, blocks = sweepPages * pageSize, maxAhead / (sweepPages * pageSize)
		get := func(id eggs.BlockID, end uint32, wantAhead bool) {
			t.Helper()
			w := &sweep{
				server: r.server, s: r.disk(0), cert: auth.BlockCert{Block: id, Size: size},
				end: end, ahead: sweepPages, stream: true,
			}
			swept.join(w, make([]bool, sweepPages))
			swept.leave(w)
			if got := w.ahead > w.end; got != wantAhead {
				t.Fatalf("block %d is read ahead: %v", id, got)
			}
		}
		for range 2 {
			for id := range eggs.BlockID(blocks + 1) {
				get(id, 1, id < blocks)
				get(id, 2, false)
			}
			get(0, sweepPages, false)
			get(blocks, 3, true)
			time.Sleep(streamIdle + time.Second)
		}
	})
}
