package client_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/testing/memcluster"
)

// moveAll moves every block of a file to disks that have none of its span.
func moveAll(t *testing.T, c *client.Client, id eggs.InodeID) {
	t.Helper()
	for off := int64(0); ; {
		spans, next, err := c.BlockSpans(bg, id, off)
		must(t, err)
		for _, s := range spans {
			var all []int
			var old []eggs.DiskID
			for i, b := range s.Blocks {
				all, old = append(all, i), append(old, eggs.DiskID(b.Disk))
			}
			rec, err := blocks.New(c).RecoverBlocks(bg, s, all)
			if err == nil {
				err = blocks.New(c).ReplaceBlocks(bg, s, rec.Blocks, old)
				rec.Release()
			}
			must(t, err)
		}
		if off = next; off == 0 {
			return
		}
	}
}

// TestReaderOfMovedBlocks: a reader knows where a file's blocks are. Then all of them move, and the old ones are
// erased. Guard: reader.readSpan asks where a span's blocks are now, and reads on there.
func TestReaderOfMovedBlocks(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{Nodes: 4, Disks: 4})
	want := content(600_000)
	id := put(t, c, eggs.Root, "f", want)
	r, err := c.Open(bg, id)
	must(t, err)
	defer r.Close()
	before := w.Blocks()
	moveAll(t, w.Client(), id)
	collectAll(t, w.Client())
	if n := w.Blocks(); n != before {
		t.Fatalf("%d blocks before the move, and %d after it: the old ones are still there", before, n)
	}
	got := make([]byte, len(want))
	if _, err := r.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Fatal("other bytes, or none: ", err)
	}
}

// TestDisksServedElsewhere: nodes with more of a file's disks than its parity covers stop, and start again at other
// addresses with the same disks. A read meanwhile waits for them. Guard: reader.readSpan tries again while disks are
// out of reach, and each try asks the newest cluster map where they are.
func TestDisksServedElsewhere(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	want := content(600_000)
	id := put(t, c, eggs.Root, "f", want)
	leadAll(w, 0)
	away := w.Nodes[1:]
	for _, n := range away {
		n.Stop()
	}
	w.Publish()
	read := make(chan error, 1)
	go func() {
		got, err := contentOf(c, id)
		if err == nil && !bytes.Equal(got, want) {
			err = errors.New("other bytes")
		}
		read <- err
	}()
	time.Sleep(100 * time.Millisecond) // the length of the outage
	for _, n := range away {
		n.Addr = "127.0.0.1:0" // a new port: the old one stays reserved
		n.Start()
	}
	w.Publish()
	must(t, <-read)
	put(t, c, eggs.Root, "g", want) // all six disks take blocks again
}
