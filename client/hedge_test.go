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
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
)

// late is when disks are late in these tests: healthy ones in memory hardly ever are.
const late = 50 * time.Millisecond

// TestSilentDisk: a read whose disk is silent is answered from other blocks or another copy. No limit of time ends the
// wait for the disk here.
func TestSilentDisk(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	large, small := content(300_000), content(9000)
	largeID, smallID := put(t, c, eggs.Root, "large", large), put(t, c, eggs.Root, "small", small)
	hedged := uint64(0)
	for _, d := range w.Disks() {
		c := w.Client()
		client.SetSlack(c, time.Hour)
		client.SetLate(c, late)
		d.Stall(true)
		if !bytes.Equal(get(t, c, largeID), large) || !bytes.Equal(get(t, c, smallID), small) {
			t.Fatalf("without disk %s the bytes differ", d.ID)
		}
		d.Stall(false)
		hedged += c.Counters().Hedged
	}
	if hedged < 4 { // of six disks, two may have only parity and copies
		t.Errorf("other disks were asked %d times", hedged)
	}
}

// TestTwoSilentDisks: a block is rebuilt from those that answer, though one that is asked for that is silent, too.
func TestTwoSilentDisks(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	want := content(200_000)
	id := put(t, c, eggs.Root, "f", want)
	client.SetSlack(c, time.Hour)
	client.SetLate(c, late)
	w.Disks()[0].Stall(true)
	w.Disks()[3].Stall(true)
	if !bytes.Equal(get(t, c, id), want) {
		t.Fatal("the bytes differ")
	}
}

// TestSlowDiskIsAvoided: after some reads that others answered, a slow disk is hardly asked, until a read that tries it
// finds it as fast as the others.
func TestSlowDiskIsAvoided(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	want := content(3 << 20)
	id := put(t, c, eggs.Root, "f", want)
	client.SetSlack(c, time.Hour)
	client.SetLate(c, late)
	r, err := c.Open(bg, id)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	p := make([]byte, 100)
	read := func(times int) {
		t.Helper()
		for i := range times {
			off := i % 2 * (len(want) - len(p)) // to and fro, so that nothing is read ahead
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
	for limit := time.Now().Add(time.Minute); ; {
		client.TryAgain(c)
		before = first.Gets()
		if read(20); first.Gets() >= before+10 {
			return
		}
		if time.Now().After(limit) {
			t.Fatal("the disk is well again, and nobody asks it")
		}
	}
}

// TestBusyCluster: when all disks are slow, few blocks are asked for twice.
func TestBusyCluster(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	const reads, callers = 400, 16
	want := content(2 << 20)
	id := put(t, c, eggs.Root, "f", want)
	client.SetLate(c, time.Millisecond)
	for _, d := range w.Disks() {
		d.Slow(20 * time.Millisecond)
	}
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			rnd := rand.New(rand.NewSource(seed.Rand(t, uint64(i)).Int64()))
			p := make([]byte, 100)
			for range reads / callers {
				r, err := c.Open(bg, id) // a new one, as others' reads look like a run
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
}

// TestStalledWrite: a disk that holds up a span is given up for another one, if there is one.
func TestStalledWrite(t *testing.T) {
	for _, disks := range []int{2, 4} {
		t.Run(fmt.Sprint(3*disks, " disks"), func(t *testing.T) {
			w, c := smallSpans(t, memcluster.Config{Disks: disks})
			client.SetSlack(c, time.Hour)
			client.SetLate(c, late)
			want := content(1_000_000)
			slow := w.Disks()[1]
			if disks == 2 {
				slow.Slow(4 * late) // all disks are needed
			} else {
				slow.Stall(true)
			}
			id := put(t, c, eggs.Root, "f", want)
			moved := c.Counters().Replaced
			if disks == 2 && moved != 0 || disks == 4 && (moved == 0 || moved > 4) {
				t.Errorf("%d of 4 spans were moved", moved)
			}
			slow.Stall(false)
			if !bytes.Equal(get(t, w.Client(), id), want) {
				t.Fatal("the bytes differ")
			}
		})
	}
}
