package client_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/share"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
)

// writeInTurn creates n files, and has one goroutine write data to all, a MiB at a time.
func writeInTurn(t *testing.T, c *client.Client, n int, data []byte) (files []client.Writer) {
	t.Helper()
	for i := range n {
		f, err := c.Create(bg, eggs.Root, fmt.Sprint(i), client.CreateOptions{Mode: 0o644})
		must(t, err)
		files = append(files, f)
	}
	for p := range slices.Chunk(data, 1<<20) {
		for _, f := range files {
			mustWrite(t, f, p)
		}
	}
	return files
}

func wantSpanMiB(t *testing.T, c *client.Client, id eggs.InodeID, want ...int64) {
	t.Helper()
	var got []int64
	for _, s := range spansOf(t, c, id) {
		got = append(got, s.Size>>20)
	}
	if !slices.Equal(got, want) {
		t.Errorf("spans of %v MiB, want %v", got, want)
	}
}

// TestConcurrentStreams: streams to hard disks keep long spans, and none waits for another when memory runs out. They
// used to get the short spans of flash, whose blocks cost seeks for as long as they exist.
func TestConcurrentStreams(t *testing.T) {
	needs.Time(t)
	data := content(18 << 20)
	for name, x := range map[string]struct {
		class       uint8
		memory      int64
		writeBehind bool
		slowLink    bool
		want        []int64 // of the last file
	}{
		"flash":          {class: eggs.ClassFlash, memory: 1, want: []int64{16, 2}},
		"more for flash": {class: eggs.ClassFlash, memory: 512 << 20, want: []int64{18}},
		"enough memory":  {class: eggs.ClassHDD, memory: 192 << 20, want: []int64{18}},
		"write-behind":   {class: eggs.ClassHDD, memory: 96 << 20, writeBehind: true, want: []int64{16, 2}},
		"on a slow link": {class: eggs.ClassHDD, memory: 96 << 20, slowLink: true, want: []int64{16, 2}},
		"no memory":      {class: eggs.ClassHDD, memory: 1, want: []int64{4, 4, 4, 4, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				net := memnet.New(seed.Get(t))
				config := memcluster.Config{Network: net.Host(clientHost), Class: x.class}
				for _, host := range nodeHosts {
					config.Hosts = append(config.Hosts, net.Host(host))
				}
				o := client.Options{StreamMemory: x.memory, WriteBehind: x.writeBehind, Timeout: 5 * time.Second}
				c := memcluster.New(t, config).ClientWith(o)
				if x.slowLink {
					net.SetRate(clientHost, 1_250_000)
				}
				files := writeInTurn(t, c, 4, data)
				for _, f := range files {
					mustClose(t, f)
				}
				must(t, c.Sync(bg))
				net.Heal()
				for _, f := range files {
					wantContent(t, c, f.ID(), data)
				}
				wantSpanMiB(t, c, files[3].ID(), x.want...)
				if free := client.FreeStreamMemory(c); free != x.memory {
					t.Errorf("%d of %d bytes are free", free, x.memory)
				}
			})
		})
	}
}

// TestStreamsReturnTheirShare: aborted streams and open logs don't shorten the spans of a later stream, and a log can
// become one.
func TestStreamsReturnTheirShare(t *testing.T) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t), Class: eggs.ClassHDD})
		c, data := w.ClientWith(client.Options{StreamMemory: 12 << 20}), content(9<<20)
		for _, f := range writeInTurn(t, c, 2, data) {
			f.Abort()
		}
		logs := writeInTurn(t, c, 2, data[:5<<20])
		for _, f := range logs {
			for range 2 {
				must(t, f.(client.FileWriter).Save(bg))
				mustWrite(t, f, data[:1<<20])
			}
		}
		mustWrite(t, logs[0], data)
		mustClose(t, logs[0])
		logs[1].Abort()
		wantSpanMiB(t, c, logs[0].ID(), 5, 1, 8, 2)
		wantContent(t, c, logs[0].ID(), slices.Concat(data[:5<<20], data[:1<<20], data[:1<<20], data))
	})
}

// TestFlushedWriterHoldsNoSpan: its last uploads kept their buffers alive, so a mount grew with its open files.
func TestFlushedWriterHoldsNoSpan(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := memcluster.New(t, memcluster.Config{Network: inMemory(t)}).ClientWith(client.Options{})
		f := writeInTurn(t, c, 1, nil)[0]
		b := &erasure.Buffer{Bytes: make([]byte, 1<<20, 1<<20+1)} // no pool keeps this capacity
		copy(b.Bytes, content(1<<20))
		span := weak.Make(&b.Bytes[0])
		if !f.(interface{ WriteShared(*erasure.Buffer) bool }).WriteShared(b) {
			t.Fatal("the writer has not taken the buffer")
		}
		b.Release()
		must(t, f.(share.Writer).EndSpan())
		must(t, f.(share.Writer).Flush())
		synctest.Wait()
		if runtime.GC(); span.Value() != nil {
			t.Error("the bytes of a stored span are still in memory")
		}
		mustClose(t, f)
	})
}
