package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestScratchSpan: while one span waits for its disks, the next one is already uploaded to a scratch file. In the end
// the file has both, in order, and nothing else remains. The writer may also abort.
func TestScratchSpan(t *testing.T) {
	for _, abort := range []bool{false, true} {
		w, c := smallSpans(t, memcluster.Config{})
		memcluster.Count(t, c) // connects to all nodes
		other := w.Client()
		stall := func(on bool) {
			for _, d := range w.Disks() {
				d.Stall(on)
			}
		}
		stall(true)
		want := content(900_000)
		f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{Mode: 0o644})
		must(t, err)
		written := make(chan error, 1)
		go func() {
			_, err := f.Write(want)
			written <- err
		}()
		for limit := time.Now().Add(10 * time.Second); memcluster.Count(t, other).Transient < 2; {
			if time.Now().After(limit) {
				t.Fatal("the second span waits for the first one")
			}
		}
		if abort {
			f.Abort()
			stall(false)
			<-written
			continue
		}
		stall(false)
		must(t, <-written)
		mustClose(t, f)
		wantContent(t, other, f.ID(), want)
		before := memcluster.Count(t, c).Transient // of the blocks that the disks did not take
		put(t, c, eggs.Root, "g", want)
		if n := memcluster.Count(t, c).Transient; n != before {
			t.Errorf("%d scratch files are left", n-before)
		}
		memcluster.Check(t, c)
	}
}
