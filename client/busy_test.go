package client_test

import (
	"context"
	"math"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// allBusy has every disk answer its next n requests with Busy.
func allBusy(w *memcluster.World, n int) {
	for _, d := range w.Disks() {
		d.Busy(n)
	}
}

// TestBusyDisksAreAwaited: Busy used to count as a bad block or a failed disk, so that readers got EIO.
func TestBusyDisksAreAwaited(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(200_000)
		id := put(t, c, eggs.Root, "f", want)
		span := spansOf(t, c, id)[0]
		write := func(t *testing.T, c *client.Client, data []byte) error {
			if got := spansOf(t, c, put(t, c, eggs.Root, "new", data))[0].Parity; got != span.Parity {
				t.Errorf("the span has %s, want %s", got, span.Parity)
			}
			return nil
		}
		for name, op := range map[string]func(*testing.T, *client.Client) error{
			"read": func(t *testing.T, c *client.Client) error {
				wantContent(t, c, id, want)
				return nil
			},
			"write":       func(t *testing.T, c *client.Client) error { return write(t, c, want) },
			"write zeros": func(t *testing.T, c *client.Client) error { return write(t, c, make([]byte, len(want))) },
			"check":       func(_ *testing.T, c *client.Client) error { return c.CheckBlock(bg, span.Blocks[0]) },
			"list": func(_ *testing.T, c *client.Client) error {
				_, _, err := blocks.New(c).ListBlocks(bg, w.Disks()[0].ID, 0, 10)
				return err
			},
			"erase": func(_ *testing.T, c *client.Client) error {
				cert := &wire.Certificate{Disk: span.Blocks[0].Disk, Block: 1 << 40}
				cert.Mac = w.Key.Blocks().EraseMAC(auth.BlockCert{Disk: eggs.DiskID(cert.Disk), Block: 1 << 40})
				_, err := blocks.New(c).EraseBlock(bg, cert)
				return err
			},
			"repair": func(t *testing.T, c *client.Client) error {
				s := spansOf(t, c, id)[0]
				rec, err := blocks.New(c).RecoverBlocks(bg, s, []int{5})
				if err != nil {
					return err
				}
				defer rec.Release()
				if rec.Copied != 1 || len(rec.Bad) > 0 {
					t.Errorf("%d blocks were copied, %v are bad", rec.Copied, rec.Bad)
				}
				allBusy(w, 3)
				return blocks.New(c).ReplaceBlocks(bg, s, rec.Blocks, nil)
			},
		} {
			t.Log(name)
			c := w.Client()
			client.SetShortageWait(c, time.Nanosecond)
			allBusy(w, 3)
			must(t, op(t, c))
			if n := c.Counters(); n.BadBlocks > 0 || n.Replaced > 0 {
				t.Errorf("%+v", n)
			}
		}
	})
}

// TestDisksStayBusy: when the wait is over, the error says overload, and not that data is lost or a disk is bad.
func TestDisksStayBusy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		want := content(200_000)
		id := put(t, c, eggs.Root, "f", want)
		span := spansOf(t, c, id)[0]
		client.SetShortageWait(c, time.Nanosecond)
		client.SetBusyWait(c, time.Nanosecond)

		allBusy(w, math.MaxInt)
		_, err := blocks.New(c).RecoverBlocks(bg, span, []int{0})
		wantKind(t, err, eggs.Busy)
		f, err := c.Create(bg, eggs.Root, "g", client.CreateOptions{})
		must(t, err)
		f.Write(want)
		_, err = f.Close(bg)
		wantKind(t, err, eggs.Timeout)

		allBusy(w, 3)
		wantContent(t, c, id, want)
		if n := c.Counters().BadBlocks; n > 0 {
			t.Errorf("%d bad blocks", n)
		}

		allBusy(w, 0)
		w.Disks()[0].Busy(3) // the span needs all six disks
		if got := spansOf(t, c, put(t, c, eggs.Root, "g", want))[0].Parity; got != span.Parity {
			t.Errorf("the span has %s, want %s", got, span.Parity)
		}
	})
}

// TestBusyWaitEndsWithContext: the wait does not outlast its caller.
func TestBusyWaitEndsWithContext(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	span := spansOf(t, c, put(t, c, eggs.Root, "f", content(200_000)))[0]
	ctx, cancel := context.WithCancel(bg)
	defer cancel()
	c = w.ClientWith(client.Options{Timeout: time.Hour})
	d := w.Disk(eggs.DiskID(span.Blocks[0].Disk))
	d.Busy(math.MaxInt)
	done := make(chan error)
	go func() { done <- c.CheckBlock(ctx, span.Blocks[0]) }()
	wait.Until(t, "a second request", func() bool { return d.BusyLeft() < math.MaxInt-1 })
	cancel()
	wantKind(t, <-done, eggs.Canceled)
}
