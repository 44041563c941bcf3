package raftgroup

import (
	"bufio"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
)

// A caller of write needs no other goroutine on an idle connection. Frames that are added during its write follow in
// order, in one more write.
func TestOutboxWrite(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		near, far := net.Pipe()
		var stats counters
		o, r := newOutbox(near, &stats), bufio.NewReader(far)
		defer o.close()
		expect := func(id uint64) {
			t.Helper()
			f, err := readFrame(r, maxFrame)
			require.NoError(t, err)
			if f.id != id {
				t.Fatalf("frame %d, want %d", f.id, id)
			}
		}
		go o.write(frameDone, 0, 1, nil)
		synctest.Wait()
		o.write(frameDone, 0, 2, nil)
		require.NoError(t, o.put(frameDone, 0, 3, false, nil))
		expect(1)
		go o.run()
		expect(2)
		expect(3)
		if synctest.Wait(); stats.writes.Load() != 2 {
			t.Errorf("%d writes, want 2", stats.writes.Load())
		}
	})
}

// awaitWrite returns once the write of its frame has begun, and never waits for a peer that does not read.
func TestOutboxAwaitWrite(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		near, _ := net.Pipe()
		o := newOutbox(near, &counters{})
		defer o.close()
		var returned atomic.Bool
		require.NoError(t, o.put(frameDone, 0, 1, false, nil))
		go func() {
			o.awaitWrite()
			returned.Store(true)
		}()
		if synctest.Wait(); returned.Load() {
			t.Fatal("it has returned before the write")
		}
		go o.run()
		if synctest.Wait(); !returned.Load() {
			t.Fatal("it waits for the peer")
		}
		require.NoError(t, o.put(frameDone, 0, 2, false, nil))
		o.awaitWrite() // behind the blocked write
	})
}
