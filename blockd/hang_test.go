package blockd

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// delays is the fault of a disk whose calls of some kinds take as long as by says. The others come from a cache.
func delays(by *atomic.Int64, ops ...string) func(*Config) {
	return func(c *Config) {
		c.Disks[0].fault = func(op, _ string) error {
			if slices.Contains(ops, op) {
				time.Sleep(time.Duration(by.Load()))
			}
			return nil
		}
	}
}

func TestHangTimes(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		disk.Activity
		reads, all time.Duration
	}{
		"idle":                        {disk.Activity{Silence: time.Hour}, 0, 0},
		"a short stall":               {disk.Activity{ReadsBlocked: 8 * s, WritesBlocked: 8 * s, Silence: time.Hour}, 0, 0},
		"saturated by other programs": {disk.Activity{ReadsBlocked: 30 * s, WritesBlocked: 30 * s, Silence: s}, 0, 0},
		"a silent device":             {disk.Activity{ReadsBlocked: 11 * s, WritesBlocked: 12 * s, Silence: 12 * s}, 11 * s, 12 * s},
		"frozen while it is read":     {disk.Activity{WritesBlocked: 45 * s}, 0, 45 * s},
	} {
		if reads, all := new(hangState).times(c.Activity); reads != c.reads || all != c.all {
			t.Errorf("%s: reads hang for %v, and any call for %v", name, reads, all)
		}
	}
}

// A frozen file system still answers the pings, each of which used to reopen its disk.
func TestHangOutlastsOtherWork(t *testing.T) {
	var h hangState
	h.times(disk.Activity{WritesBlocked: hungAfter, Silence: hungAfter})
	if _, all := h.times(disk.Activity{WritesBlocked: 2 * hungAfter}); all == 0 {
		t.Error("a read has ended the hang of the writes")
	}
	h.times(disk.Activity{})
	if _, all := h.times(disk.Activity{WritesBlocked: 2 * hungAfter}); all > 0 {
		t.Error("a saturated disk hangs because it once did")
	}
}

// The probe is answered from the kernel's caches, so a disk whose writes hung used to stay writable.
func TestHungWritesCloseTheDisk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var delay atomic.Int64
		r := newBubbleRig(t, 1, inFiles, delays(&delay, "write"))
		d, data := r.disk(0).id, pattern(1, pageSize)
		require.NoError(t, r.dial().put(d, 1, data))
		delay.Store(int64(20 * time.Second))
		go r.dial().put(d, 2, data)
		begin := time.Now()
		<-r.server.Changed()
		delay.Store(0)
		wantKind(t, r.dial().put(d, 3, data), eggs.Unavailable)
		_, _, err := r.dial().get(d, 1, pageSize, 0, pageSize)
		require.NoError(t, err)
		if st, took := r.status(0), time.Since(begin); st.Writable || st.HungNs == 0 || st.Error != "" || took > 12*time.Second {
			t.Errorf("after %v: %v", took, st)
		}
		<-r.server.Changed()
		require.NoError(t, r.dial().put(d, 3, data))
		if st := r.status(0); !st.Writable || st.HungNs != 0 {
			t.Errorf("the disk answers again: %v", st)
		}
	})
}

// A put in progress fails as soon as its disk counts as hung, and gets no second answer.
func TestHangFailsPutInProgress(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var delay atomic.Int64
		r := newBubbleRig(t, 1, inFiles, delays(&delay, "write"))
		p, data, begin := r.dial(), pattern(1, pageSize), time.Now()
		cert := certFor(r.disk(0).id, 1, data)
		req := putRequest(onWire(cert, p.keys.WriteMAC(cert)))
		req.AcceptsQueued = true
		delay.Store(int64(20 * time.Second))
		reply, err := p.call(req, sumsOf(data), data)
		for reply.GetQueued() {
			reply, err = p.receive()
		}
		if wantKind(t, err, eggs.Unavailable); time.Since(begin) > hungAfter+2*queuedEvery {
			t.Errorf("it has failed after %v", time.Since(begin))
		}
		delay.Store(0)
		if reply, _ := p.receive(); reply != nil {
			t.Errorf("a second answer: %v", reply)
		}
	})
}

// A disk that hangs while it is idle is found within a minute. It later counts as lost, until it answers.
func TestIdleDiskHangs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var delay atomic.Int64
		delay.Store(int64(lostAfter + time.Minute))
		r := newBubbleRig(t, 1, delays(&delay, "ping"))
		time.Sleep(40 * time.Second)
		delay.Store(0)
		if st := r.status(0); st.HungNs == 0 || st.Error != "" {
			t.Errorf("it hangs: %v", st)
		}
		wantKind(t, r.dial().probeDisk(r.disk(0).id), eggs.Unavailable)
		if time.Sleep(lostAfter); r.status(0).Error == "" {
			t.Error("it is still served")
		}
		if time.Sleep(time.Minute); !r.status(0).Writable {
			t.Errorf("it answers again: %v", r.status(0))
		}
	})
}

// A request is told that it is queued only if it accepts that, and only while its disk completes other work. Such a
// disk does not hang.
func TestQueuedFrames(t *testing.T) {
	for _, c := range []struct{ accepts, working bool }{{true, true}, {true, false}, {false, true}} {
		bubble.Run(t, func(t *testing.T) {
			var delay atomic.Int64
			r := newBubbleRig(t, 1, inFiles, delays(&delay, "read"))
			d, p := r.disk(0), r.dial()
			require.NoError(t, p.put(d.id, 1, pattern(1, pageSize)))
			time.Sleep(queuedEvery)
			delay.Store(int64(20*time.Second + queuedEvery/2))
			cert := auth.BlockCert{Disk: d.id, Block: 1, Size: pageSize}
			require.NoError(t, p.send(&wire.BlockRequest{AcceptsQueued: c.accepts, Op: &wire.BlockRequest_Get{
				Get: &wire.GetBlock{Certificate: onWire(cert, p.keys.ReadMAC(cert)), Length: pageSize},
			}}))
			for range 30 {
				if time.Sleep(queuedEvery / 2); c.working {
					require.NoError(t, d.diskDir.SyncDir("."))
				}
			}
			delay.Store(0)
			if st := r.status(0); st.Writable != c.working {
				t.Errorf("%+v: %v", c, st)
			}
			frames := 0
			reply, err := p.receive()
			for ; reply.GetQueued(); frames++ {
				reply, err = p.receive()
			}
			if want := c.accepts && c.working; err != nil || reply.Bytes != pageSize || want && frames < 15 || !want && frames > 0 {
				t.Errorf("%+v: %d frames, and then %v, %v", c, frames, reply, err)
			}
		})
	}
}
