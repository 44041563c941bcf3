package client_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
)

// enclosure is a cluster of six disks that can be unplugged together, with a file on them.
type enclosure struct {
	*memcluster.World
	operator *client.Client
	file     eggs.InodeID
	data     []byte
}

func newEnclosure(t *testing.T) *enclosure {
	w, c := smallSpans(t, memcluster.Config{Network: inMemory(t), Nodes: 6, Disks: 1})
	e := &enclosure{World: w, operator: c, data: content(50_000)}
	e.set("") // records the disks
	e.file = put(t, c, eggs.Root, "old", e.data)
	return e
}

func (e *enclosure) set(state string) {
	for _, d := range e.Disks() {
		e.SetDisk(bg, e.operator, d.ID, state)
	}
}

func (e *enclosure) answer(err error) {
	for _, d := range e.Disks() {
		d.Fail(err)
	}
}

// unplug returns the results of a read and a write that begin before the cluster map shows that the disks are away.
func (e *enclosure) unplug(c *client.Client) (read, written chan error) {
	e.answer(eggs.E("", eggs.BadDisk, "this node does not serve it"))
	read, written = make(chan error, 1), make(chan error, 1)
	go func() { _, err := contentOf(c, e.file); read <- err }()
	go func() { written <- writeFile(c, "new", e.data) }()
	time.Sleep(10 * time.Second)
	return read, written
}

// TestUnpluggedDisksAreAwaited: while the disks of running nodes were away, reads got EIO and closes ENOSPC.
func TestUnpluggedDisksAreAwaited(t *testing.T) {
	for _, end := range []string{"back", "lost"} {
		t.Run("then "+end, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				e := newEnclosure(t)
				c := e.ClientWith(client.Options{Timeout: client.NoTimeout})
				read, written := e.unplug(c)
				e.set("absent")
				select {
				case err := <-read:
					t.Fatalf("the read has ended during the outage: %v", err)
				case err := <-written:
					t.Fatalf("the write has ended during the outage: %v", err)
				case <-time.After(2 * time.Minute):
				}
				if end == "lost" {
					e.set(end)
					wantKind(t, <-read, eggs.IO)
					wantKind(t, <-written, eggs.NoSpace)
					return
				}
				e.answer(nil)
				e.set("returning")
				time.Sleep(10 * time.Second)
				e.set("")
				must(t, <-read)
				must(t, <-written)
				if n := c.Counters().BadBlocks; n > 0 {
					t.Errorf("%d intact blocks were counted as bad", n)
				}
				name, err := c.Lookup(bg, eggs.Root, "new")
				must(t, err)
				wantContent(t, c, name.Target, e.data)
			})
		})
	}
}

// TestFailingDisksAreNotAwaited: disks that stay served are not missing from the status, so nobody would end the wait.
func TestFailingDisksAreNotAwaited(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		e := newEnclosure(t)
		read, written := e.unplug(e.ClientWith(client.Options{Timeout: client.NoTimeout}))
		wantKind(t, <-read, eggs.IO)
		wantKind(t, <-written, eggs.BadDisk)
	})
}

// TestTimeoutCoversUnpluggedDisks: a read with a timeout waits that long, as it does for a node that is down.
func TestTimeoutCoversUnpluggedDisks(t *testing.T) {
	for _, returns := range []bool{true, false} {
		bubble.Run(t, func(t *testing.T) {
			e := newEnclosure(t)
			read, written := e.unplug(e.ClientWith(client.Options{Timeout: time.Minute}))
			e.set("absent")
			time.Sleep(30 * time.Second)
			wantKind(t, <-written, eggs.BadDisk)
			if returns {
				e.answer(nil)
				e.set("")
			}
			if err := <-read; (err == nil) != returns {
				t.Errorf("the disks return: %v; the read: %v", returns, err)
			}
		})
	}
}

// TestChargeAwaitsReturningDisks: write(2) got ENOSPC in the moment in which disks were back, but not writable yet.
func TestChargeAwaitsReturningDisks(t *testing.T) {
	for state, fits := range map[string]bool{"absent": true, "returning": true, "draining": false} {
		bubble.Run(t, func(t *testing.T) {
			e := newEnclosure(t)
			e.set(state)
			charge := e.Client().NewCharge()
			defer charge.Release()
			if err := charge.Resize(bg, eggs.Root, "new", 1<<20); (err == nil) != fits {
				t.Errorf("with %s disks: %v", state, err)
			}
		})
	}
}

// TestFullDisksBesideAbsentOnes: a close waited for disks that had died long ago, instead of failing with ENOSPC.
func TestFullDisksBesideAbsentOnes(t *testing.T) {
	for _, second := range []string{"absent", ""} {
		bubble.Run(t, func(t *testing.T) {
			e := newEnclosure(t)
			for i, state := range []string{"absent", second, "full", "full", "full", "full"} {
				e.SetDisk(bg, e.operator, e.Disks()[i].ID, state)
			}
			written := make(chan error, 1)
			go func() { written <- writeFile(e.ClientWith(client.Options{Timeout: client.NoTimeout}), "new", e.data) }()
			select {
			case err := <-written:
				wantKind(t, err, eggs.NoSpace)
			case <-time.After(time.Minute):
				e.set("")
				t.Error("the write has waited for a minute, and then returned", <-written)
			}
		})
	}
}

// TestWriteWithoutDisks: while all disks were away, a write failed with "no space".
func TestWriteWithoutDisks(t *testing.T) {
	for _, inMap := range []int{0, 3} { // the cluster map lags
		bubble.Run(t, func(t *testing.T) {
			e := newEnclosure(t)
			e.answer(eggs.E("", eggs.BadDisk, "this node does not serve it"))
			for _, d := range e.Disks()[inMap:] {
				e.SetDisk(bg, e.operator, d.ID, "absent")
			}
			err := writeFile(e.Client(), "new", e.data)
			wantKind(t, err, eggs.BadDisk)
			if text := err.Error(); !strings.Contains(text, "6 of 6 disks are away") {
				t.Error(text)
			}
		})
	}
}

// TestWaitingReadFetchesNothing: a read that lacked disks fetched the remaining blocks again each second.
func TestWaitingReadFetchesNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		e := newEnclosure(t)
		id := put(t, e.operator, eggs.Root, "one span", e.data[:30_000])
		for _, d := range e.Disks()[:3] {
			e.SetDisk(bg, e.operator, d.ID, "absent")
		}
		c, read := e.ClientWith(client.Options{Timeout: client.NoTimeout}), make(chan error, 1)
		go func() { _, err := contentOf(c, id); read <- err }()
		time.Sleep(10 * time.Second)
		if n := c.Counters().BytesGot; n > 0 || len(read) > 0 {
			t.Errorf("%d bytes were fetched, and %d reads have ended", n, len(read))
		}
		e.set("")
		must(t, <-read)
	})
}

// TestCanceledReadLeavesOthers: only its reader's Close ended a read that waited for disks. The first read of a small
// file fetches it for all others, which must not get its error.
func TestCanceledReadLeavesOthers(t *testing.T) {
	for _, size := range []int{50_000, 300_000} { // with and without a shared chunk
		bubble.Run(t, func(t *testing.T) {
			e, want := newEnclosure(t), content(size)
			id := put(t, e.operator, eggs.Root, "f", want)
			e.set("absent")
			r, err := e.ClientWith(client.Options{Timeout: client.NoTimeout}).Open(bg, id)
			must(t, err)
			defer r.Close()
			start := func(ctx context.Context, p []byte) chan error {
				done := make(chan error, 1)
				go func() { _, err := r.(contextReader).ReadAtContext(ctx, p, 0); done <- err }()
				synctest.Wait()
				return done
			}
			ctx, cancel := context.WithCancel(bg)
			got := make([]byte, 100)
			first, live, last := start(ctx, make([]byte, 100)), start(bg, got), start(ctx, make([]byte, 100))
			cancel()
			wantKind(t, <-first, eggs.Canceled)
			wantKind(t, <-last, eggs.Canceled)
			e.set("")
			if err := <-live; err != nil || !bytes.Equal(got, want[:100]) {
				t.Errorf("the other read of %d bytes is wrong: %v", size, err)
			}
		})
	}
}

type contextReader interface {
	ReadAtContext(ctx context.Context, p []byte, off int64) (int, error)
}

// TestPrefetchEndsDuringOutage: a file that was fetched ahead of a program waited for its disks without limit.
func TestPrefetchEndsDuringOutage(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		e := newEnclosure(t)
		c := e.ClientWith(client.Options{Timeout: client.NoTimeout, Lease: true})
		data := content(300_000)
		id := put(t, e.operator, eggs.Root, "f", data)
		for range 2 { // files are being read whole
			wantContent(t, c, id, data)
		}
		e.set("absent")
		c.AnticipateOpen(bg, id)
		time.Sleep(5 * time.Second)
		if !c.Stalled() {
			t.Fatal("no prefetch waits")
		}
		time.Sleep(time.Minute)
		if c.Stalled() {
			t.Error("the prefetch still waits")
		}
	})
}
