package client_test

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// TestClosedConnectionIsNotEOF: nodes that close connections, as they do while they start, make a read fail. A mount
// that mistook the connection's io.EOF for the end of the file showed an empty file.
func TestClosedConnectionIsNotEOF(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		id := put(t, c, eggs.Root, "f", content(300_000))
		for _, n := range w.Nodes {
			n.Starting(true)
		}
		r, err := w.ClientWith(client.Options{BlockTLS: "on"}).Open(bg, id)
		must(t, err)
		defer r.Close()
		n, err := r.ReadAt(make([]byte, 1000), 0)
		if err == nil || errors.Is(err, io.EOF) {
			t.Fatalf("read %d bytes: %v", n, err)
		}
		wantKind(t, err, eggs.IO)
	})
}

// TestRestartInTurn: a read while nodes restart one after the other waits for the disks of the last one, though no node
// is down any more and the read has waited for long.
func TestRestartInTurn(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _ := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(300_000)
		id := put(t, w.Client(), eggs.Root, "f", want)
		for _, n := range w.Nodes {
			n.Starting(true)
		}
		w.Nodes[1].Declare(false)
		w.Publish()
		var turns sync.WaitGroup
		turns.Go(func() {
			time.Sleep(2 * time.Second)
			w.Nodes[1].Declare(true)
			w.Publish()
			time.Sleep(2 * time.Second)
			for _, n := range w.Nodes {
				n.Starting(false)
			}
		})
		got, err := contentOf(w.ClientWith(client.Options{Timeout: time.Minute}), id)
		turns.Wait()
		if err != nil || !bytes.Equal(got, want) {
			t.Fatal(err)
		}
	})
}

// TestHang: writers and readers leave a hung node as soon as the cluster map says that it is dead.
func TestHang(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Disks: 4, Network: inMemory(t)})
		defer within(t, noTimeout)()
		want := content(300_000)
		first := put(t, c, eggs.Root, "first", want)
		leadAll(w, 0)
		for _, d := range w.Disks() {
			d.Stall(d.Node == w.Nodes[1])
		}
		time.AfterFunc(100*time.Millisecond, func() {
			w.Nodes[1].Declare(false)
			w.Publish()
		})
		id := put(t, c, eggs.Root, "f", want)
		if !bytes.Equal(get(t, c, id), want) || !bytes.Equal(get(t, c, first), want) {
			t.Fatal("the bytes differ")
		}
	})
}
