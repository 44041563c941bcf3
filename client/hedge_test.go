package client_test

import (
	"bytes"
	"fmt"
	"math/rand"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
)

// slowAfter is when a disk counts as slow in these tests.
const slowAfter = 50 * time.Millisecond

// TestSilentDisk: a read from a stalled disk is hedged with other blocks or another replica, without waiting for a
// timeout.
func TestSilentDisk(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		large, small := content(300_000), content(9000)
		largeID, smallID := put(t, c, eggs.Root, "large", large), put(t, c, eggs.Root, "small", small)
		hedged := uint64(0)
		for _, d := range w.Disks() {
			c, check := w.Client(), within(t, time.Second)
			client.SetSlowAfter(c, slowAfter)
			d.Stall(true)
			if !bytes.Equal(get(t, c, largeID), large) || !bytes.Equal(get(t, c, smallID), small) {
				t.Fatalf("without disk %s the bytes differ", d.ID)
			}
			check()
			d.Stall(false)
			hedged += c.Counters().Hedged
		}
		if hedged < 4 { // of six disks, two may have only parity and copies
			t.Errorf("other disks were asked %d times", hedged)
		}
	})
}

// TestTwoSilentDisks: a reconstruction is hedged too when one of its disks stalls.
func TestTwoSilentDisks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(200_000)
		id := put(t, c, eggs.Root, "f", want)
		defer within(t, time.Second)()
		client.SetSlowAfter(c, slowAfter)
		w.Disks()[0].Stall(true)
		w.Disks()[3].Stall(true)
		wantContent(t, c, id, want)
	})
}

// TestSlowDiskIsAvoided: after a few lost hedges a slow disk is avoided, until a probe finds it as fast as the others.
func TestSlowDiskIsAvoided(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(3 << 20)
		id := put(t, c, eggs.Root, "f", want)
		defer within(t, 3*time.Second)()
		client.SetSlowAfter(c, slowAfter)
		r, err := c.Open(bg, id)
		must(t, err)
		defer r.Close()
		p := make([]byte, 100)
		read := func(times int) {
			t.Helper()
			for i := range times {
				off := i % 2 * (len(want) - len(p)) // alternates, so that nothing is read ahead
				if n, err := r.ReadAt(p, int64(off)); n < len(p) || !bytes.Equal(p, want[off:off+n]) {
					t.Fatal(n, err)
				}
			}
		}
		read(2)
		var first *memcluster.Disk
		for _, d := range w.Disks() {
			if d.Gets() > 0 {
				first = d
			}
		}
		before := first.Gets()
		first.Slow(time.Hour)
		read(200)
		if n := first.Gets() - before; n < 3 || n > 20 {
			t.Errorf("the slow disk was asked for %d of 100 blocks, want about 3", n)
		}
		first.Slow(0)
		client.ProbeNow(c)
		read(20) // one of these is the probe
		before = first.Gets()
		if read(20); first.Gets() < before+10 {
			t.Fatal("the disk has recovered, but reads still avoid it")
		}
	})
}

// TestBusyCluster: when all disks are slow, few reads are hedged.
func TestBusyCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		const reads, callers = 400, 16
		want := content(2 << 20)
		id := put(t, c, eggs.Root, "f", want)
		client.SetSlowAfter(c, time.Millisecond)
		for _, d := range w.Disks() {
			d.Slow(20 * time.Millisecond)
		}
		var wg sync.WaitGroup
		for i := range callers {
			wg.Go(func() {
				rnd := rand.New(rand.NewSource(seed.Rand(t, uint64(i)).Int64()))
				p := make([]byte, 100)
				for range reads / callers {
					r, err := c.Open(bg, id) // a new one, or the reads would look sequential
					if err != nil {
						t.Error(err)
						return
					}
					off := rnd.Intn(len(want)>>12) << 12
					if _, err := r.ReadAt(p, int64(off)); err != nil || !bytes.Equal(p, want[off:off+len(p)]) {
						t.Error("at ", off, ": ", err)
					}
					r.Close()
				}
			})
		}
		wg.Wait()
		asked := 0
		for _, d := range w.Disks() {
			asked += d.Gets()
		}
		if most := reads + reads/10 + 32; asked < reads || asked > most {
			t.Errorf("%d blocks were asked for in %d reads, want at most %d", asked, reads, most)
		}
	})
}

// TestStalledWrite: a span with a stalled write is relocated, if another disk is available.
func TestStalledWrite(t *testing.T) {
	for _, disks := range []int{2, 4} {
		t.Run(fmt.Sprint(3*disks, " disks"), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, c := smallSpans(t, memcluster.Config{Disks: disks, Network: inMemory(t)})
				defer within(t, 3*time.Second)()
				client.SetSlowAfter(c, slowAfter)
				want := content(1_000_000)
				slow := w.Disks()[1]
				if disks == 2 {
					slow.Slow(4 * slowAfter) // all disks are needed
				} else {
					slow.Stall(true)
				}
				id := put(t, c, eggs.Root, "f", want)
				moved := c.Counters().Replaced
				if disks == 2 && moved != 0 || disks == 4 && (moved == 0 || moved > 4) {
					t.Errorf("%d of 4 spans were moved", moved)
				}
				slow.Stall(false)
				wantContent(t, w.Client(), id, want)
			})
		})
	}
}
