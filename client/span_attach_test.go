package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
)

// TestScratchSpan: while one span waits for its disks, the next one is already uploaded to a scratch file. In the end
// the file has both, in order, and nothing else remains. The writer may also abort.
func TestScratchSpan(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		for _, abort := range []bool{false, true} {
			w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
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
			check := within(t, time.Second) // of the bubble's clock: no stalled write has timed out
			wait.Until(t, "the second span has a scratch file", func() bool { return transient(t, other) >= 2 })
			check()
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
			before := transient(t, c) // of the blocks that the disks did not take
			put(t, c, eggs.Root, "g", want)
			if n := transient(t, c); n != before {
				t.Errorf("%d scratch files are left", n-before)
			}
			memcluster.Check(t, c)
		}
	})
}

// transient counts the files under construction in the root's shard. A file's scratch files are in its own shard.
func transient(t *testing.T, c *client.Client) int {
	files, _, _, err := c.ListTransient(bg, eggs.Root.Shard(), 0, 1000, false)
	must(t, err)
	return len(files)
}
