package backlog

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

var bg = context.Background()

// TestWindow: a writer that never pauses gets nearly the whole rate of a cluster, whatever that rate and the latency of
// a batch. No upload takes so long that a recall would lapse.
func TestWindow(t *testing.T) {
	const files, cost = 2000, 512 << 10
	for _, c := range []struct{ each, latency time.Duration }{
		{200 * time.Microsecond, 5 * time.Millisecond},
		{2 * time.Millisecond, 150 * time.Millisecond},
		{10 * time.Millisecond, 300 * time.Millisecond},
		{100 * time.Millisecond, 30 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, start := NewUploads(), time.Now()
			var all sync.WaitGroup
			var idle time.Time // when the cluster has stored all that it has got
			for range files {
				u := q.Admit(bg, cost, func() {})
				if u == nil || u.Oversized {
					t.Errorf("%v: a close waits for its upload", c)
					break
				}
				if idle.Before(time.Now()) {
					idle = time.Now()
				}
				idle = idle.Add(c.each)
				took := time.Until(idle) + c.latency
				if took > lease.MaxFlush/2 {
					t.Errorf("%v: an upload takes %v", c, took)
				}
				all.Go(func() {
					time.Sleep(took)
					u.Release(true)
				})
			}
			all.Wait()
			if took, least := time.Since(start), files*c.each; took > least*5/4 {
				t.Errorf("%v: it took %v, and the cluster needs %v", c, took, least)
			}
		})
	}
}

// TestAdmitWaitsForEvidence: a file beyond the window is not deferred before the cluster has shown its rate, nor any
// file while another is late.
func TestAdmitWaitsForEvidence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewUploads()
		store := func(cost int64, wantOversized bool) {
			t.Helper()
			u := q.Admit(bg, cost, func() {})
			if u.Oversized != wantOversized {
				t.Errorf("Oversized is %v", u.Oversized)
			}
			time.Sleep(10 * time.Millisecond)
			u.Release(true)
		}
		store(2*idleWindow, true)
		store(2*idleWindow, false)
		time.Sleep(2 * idleAfter)
		store(2*idleWindow, true)

		stuck, hurried := q.Admit(bg, maxWindow, func() {}), false
		if u := q.Admit(bg, 1, func() { hurried = true }); u != nil || !hurried {
			t.Errorf("beside a late upload: admitted %v, hurried %v", u != nil, hurried)
		}
		stuck.Release(true)
		if q.window >= maxWindow {
			t.Errorf("the window is still %d", q.window)
		}
	})
}

// TestBarrier: a barrier has the links before it and none after it, and keeps a failure that is reported meanwhile.
func TestBarrier(t *testing.T) {
	q, lost, stop := new(Links), errors.New("lost"), make(chan struct{})
	close(stop)
	first := q.Queue(root, 1, 0)
	early := q.Barrier(0, 0)
	second := q.Queue(root, 1, 0)
	late := q.Barrier(0, 0)
	if ok, _ := early.Wait(stop); ok || early.Passed() {
		t.Error("it does not wait")
	}
	second.End(lost)
	first.End(nil)
	if ok, err := early.Wait(stop); !ok || err != nil || !early.Passed() {
		t.Errorf("a later upload has failed it: %v", err)
	}
	if !q.Barrier(0, 0).Blocked(1) {
		t.Error("the failure is not kept")
	}
	if q.ClearFailures(0); !q.Barrier(0, 0).Passed() {
		t.Error("the failure is not cleared")
	}
	if _, err := late.Wait(stop); !errors.Is(err, lost) || late.Passed() {
		t.Errorf("after a failed upload: %v", err)
	}
}

// TestBlocked: a removal is not deferred behind a link in another group, nor behind a long chain of links and removals.
func TestBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Links
		first := q.Queue(root, 1, 0)
		if !q.Barrier(0, 0).Blocked(2) {
			t.Error("it is deferred behind another group")
		}
		for range maxRounds {
			for range 2 { // two removals in a row are one round
				if q.Barrier(0, 0).Blocked(1) {
					t.Fatal("it is not deferred")
				}
			}
			q.Queue(root, 1, 0)
			q.Queue(root, 1, 0)
		}
		if !q.Barrier(0, 0).Blocked(1) {
			t.Error("the chain has no bound")
		}
		if first.End(nil); q.Barrier(0, 0).Blocked(1) {
			t.Error("a round that has ended still counts")
		}
	})
}

// TestWrittenUploadsProveNothing: an upload is not credited with those that only waited for their links.
func TestWrittenUploadsProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewUploads()
		written := q.Admit(bg, firstWindow-1, func() {})
		written.End(nil)
		next := q.Admit(bg, 1, func() {})
		written.Release(false)
		time.Sleep(target / 2)
		next.End(nil)
		if next.Release(true); q.window != firstWindow || q.written != 0 {
			t.Errorf("the window is %d, with %d written", q.window, q.written)
		}
	})
}

// TestInlineBarrier: an inline file, pending or lost, concerns only the unlink of a file that may have its size.
func TestInlineBarrier(t *testing.T) {
	var q Links
	check := func(concerns bool) {
		t.Helper()
		for size, want := range map[int64]bool{0: false, 4: false, 5: concerns, AnySize: concerns} {
			if q.Barrier(0, size).Passed() == want {
				t.Errorf("size %d: Passed is %v", size, want)
			}
		}
	}
	l := q.Queue(root, 1, 5)
	check(true)
	l.End(errors.New("lost"))
	check(true)
	q.ClearFailures(0)
	check(false)
}

// TestBuffers: files that are being closed make new ones wait. Those that stay open do so only briefly.
func TestBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewBuffers()
		var all []*Buffer
		for range bufferMemory / MaxFile {
			all = append(all, s.Acquire(bg))
		}
		waits := func(want time.Duration, meanwhile func()) {
			t.Helper()
			start := time.Now()
			ctx, cancel := context.WithTimeout(bg, time.Minute)
			defer cancel()
			go meanwhile()
			s.Acquire(ctx).Release()
			if took := time.Since(start); took != want {
				t.Errorf("it waited %v, want %v", took, want)
			}
		}
		waits(idleBuffer, func() {})
		for _, b := range all {
			b.Close(MaxFile)
		}
		waits(time.Minute, func() {})
		waits(1234*time.Millisecond, func() {
			time.Sleep(1234 * time.Millisecond)
			all[0].Release()
		})
	})
}

// TestHasRoom: each block needs a disk of its class that is writable, reachable and far from full.
func TestHasRoom(t *testing.T) {
	class := eggs.SpanClass{Parity: eggs.Parity{D: 1, P: 1}, Class: 1}
	for what, last := range map[string]*wire.RouteDisk{
		"":              {Id: 2, Writable: true, Free: minFree, Class: 1},
		"nearly full":   {Id: 2, Writable: true, Free: minFree - 1, Class: 1},
		"read-only":     {Id: 2, Free: minFree, Class: 1},
		"another class": {Id: 2, Writable: true, Free: minFree, Class: 2},
		"unreachable":   {Id: 3, Writable: true, Free: minFree, Class: 1},
		"avoided":       {Id: 4, Writable: true, Free: minFree, Class: 1},
	} {
		disks := []*wire.RouteDisk{{Id: 1, Writable: true, Free: minFree, Class: 1}, last}
		if got := HasRoom(disks, func(d eggs.DiskID) bool { return d != 3 }, []eggs.DiskID{4}, class); got != (what == "") {
			t.Errorf("with a disk that is %q: %v", what, got)
		}
	}
}
