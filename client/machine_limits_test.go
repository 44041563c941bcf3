package client_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/machine"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

var (
	smallMount = machine.Resources{Memory: 24 << 30, Cores: 2}.Mount()
	largeMount = machine.Resources{Memory: 256 << 30, Cores: 64}.Mount()
)

// mountClient returns a client with the limits of a mount, on a link with so many bytes per second.
func mountClient(t *testing.T, limits machine.Mount, class uint8, rate int) *client.Client {
	const host = "10.0.0.1"
	network := memnet.New(seed.Get(t))
	w := memcluster.New(t, memcluster.Config{Network: network.Host("127.0.0.1"), Class: class})
	network.SetRate(host, rate)
	o := client.Options{Network: network.Host(host), StreamMemory: limits.StreamBytes}
	o.Uploads = limits.Uploads
	return w.ClientWith(o)
}

// Each slot was as large as a span for hard disks, so half of 32 ranks sent their checkpoints through the local disk.
func TestSlotsFollowTheSpans(t *testing.T) {
	for name, x := range map[string]struct {
		limits machine.Mount
		class  uint8
		want   int
	}{
		"flash":                         {smallMount, eggs.ClassFlash, 32},
		"hard disks":                    {smallMount, eggs.ClassHDD, 16},
		"flash on a large machine":      {largeMount, eggs.ClassFlash, 128},
		"hard disks on a large machine": {largeMount, eggs.ClassHDD, 64},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				c, data := mountClient(t, x.limits, x.class, 0), content(spool.MinMemory+1)
				limits := &spool.Limits{
					FileMemory: spool.MinMemory, TotalMemory: x.limits.BufferBytes, SpillDir: t.TempDir(), SpillMax: 1 << 30,
				}
				streams := 0
				for ; limits.SpillUsed() == 0 && streams <= 2*x.want; streams++ {
					f := spool.New(limits)
					defer f.Release()
					must(t, f.Write(data, 0, func() (spool.Writer, error) {
						return c.CreateFile(bg, eggs.Root, fmt.Sprint(streams), client.CreateOptions{})
					}))
				}
				if streams-1 != x.want {
					t.Errorf("%d files are sent from memory, want %d", streams-1, x.want)
				}
			})
		})
	}
}

// A slot has room for one span. With two more in flight for each, 64 streams on a full link would take 1 GiB.
func TestCrowdedStreamsGiveUpPipelining(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		const mib, writers, span, withParity = 1 << 20, 64, 4 << 20, 6 << 20
		c, data := mountClient(t, smallMount, eggs.ClassFlash, 20*mib), content(span)
		files := writeInTurn(t, c, writers, content(span+1))
		var wg sync.WaitGroup
		for _, f := range files {
			wg.Go(func() { f.Write(bytes.Repeat(data, 2)) })
		}
		finishBackground()
		const overdraft, longFirstSpans = 29 * mib, 96 * mib // the first streams chose theirs before the others came
		if got := client.FlashUploadBytes(c); got > writers*withParity+overdraft+longFirstSpans {
			t.Errorf("%d MiB are in flight", got/mib)
		}
		for _, f := range files {
			f.Abort()
		}
		wg.Wait()
		time.Sleep(time.Minute)
		if left := client.FlashUploadBytes(c); left != 0 {
			t.Errorf("%d bytes still count", left)
		}
	})
}

// A writer gets ahead of a full link by its spans in flight. Meanwhile and afterwards, all its bytes can be read.
func TestUploadsFollowTheMachine(t *testing.T) {
	needs.Time(t)
	const span = 1 << 20
	for want, limits := range map[int]machine.Mount{2: smallMount, 4: largeMount} {
		bubble.Run(t, func(t *testing.T) {
			c, data := mountClient(t, limits, eggs.ClassFlash, span), content(12*span)
			f, err := c.CreateFile(bg, eggs.Root, "f", client.CreateOptions{MaxSpan: span})
			must(t, err)
			sent := 0
			for begin := time.Now(); time.Since(begin) == 0; sent++ {
				mustWrite(t, f, data[sent*span:][:span])
			}
			if sent-1 != want {
				t.Errorf("%d spans were sent without a wait, want %d", sent-1, want)
			}
			got := make([]byte, sent*span)
			if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, data[:len(got)]) {
				t.Errorf("the open file has other bytes: %v", err)
			}
			mustWrite(t, f, data[len(got):])
			mustClose(t, f)
			wantContent(t, c, f.ID(), data)
		})
	}
}

// Several writers have no more in flight than one, which takes fresh memory. A single busy writer keeps its two
// uploads, also if they are padded.
func TestWritersShareOnePipeline(t *testing.T) {
	needs.Time(t)
	const mib = 1 << 20
	for name, x := range map[string]struct {
		writers, busy int
		parity        eggs.Parity
		wantMiB       int64
	}{
		"one writer":       {1, 1, eggs.Parity{D: 4, P: 2}, 96},
		"padded spans":     {1, 1, eggs.Parity{D: 5, P: 1}, 77},
		"much parity":      {1, 1, eggs.Parity{D: 2, P: 4}, 192},
		"four writers":     {4, 4, eggs.Parity{D: 4, P: 2}, 96},
		"one of four busy": {4, 1, eggs.Parity{D: 4, P: 2}, 48},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				c, data := mountClient(t, smallMount, eggs.ClassFlash, mib), content(mib)
				class := &wire.SpanClass{MaxSize: 32 * mib, D: uint32(x.parity.D), P: uint32(x.parity.P)}
				policy := &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{class}}}
				must(t, c.SetPolicy(bg, eggs.Root, policy, 0))
				files := writeInTurn(t, c, x.writers, bytes.Repeat(data, 5))
				for _, f := range files { // their next spans follow the number of writers
					must(t, f.(client.FileWriter).Save(bg))
				}
				var wg sync.WaitGroup
				wg.Go(func() {
					for i, err := 0, error(nil); err == nil; i++ {
						_, err = files[i%x.busy].Write(data)
					}
				})
				synctest.Wait()
				if got := client.FlashUploadBytes(c) / mib; got != x.wantMiB {
					t.Errorf("%d MiB are in flight, want %d", got, x.wantMiB)
				}
				for _, f := range files {
					f.Abort()
				}
				wg.Wait()
			})
		})
	}
}
