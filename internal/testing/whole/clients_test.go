package whole

import (
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// crowd is many clients that use a cluster at once, with its first node as their only seed.
type crowd struct {
	nodes, clients, readers int
	maxConns                int // of a node
	fileSize                int
	timeout                 time.Duration // of a call; 0: the default
}

const crowdHost = "10.0.2.1"

// TestMoreClientsThanConnections is TestScaleClients with fewer clients, and with fewer connections than they want.
func TestMoreClientsThanConnections(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		crowd{nodes: 1, clients: 30, readers: 10, maxConns: 48, fileSize: 200_000, timeout: 10 * time.Minute}.run(s)
	})
}

// run connects all clients at once. Then all look up one file, and some read it. No call may fail.
func (c crowd) run(s *scenario) []*client.Client {
	t, ctx := s.t, s.t.Context()
	s.Servers, s.maxConns = s.Servers[:c.nodes], c.maxConns
	require.NoError(t, s.Begin())
	s.connect()
	s.quiesce()
	data, rng := make([]byte, c.fileSize), seed.Content(t, 1)
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	w, err := s.client.Create(ctx, eggs.Root, "popular", client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write(data)
	require.NoError(t, err)
	_, err = w.Close(ctx)
	require.NoError(t, err)

	all := make([]*client.Client, c.clients)
	together := func(what string, n int, do func(i int) error) {
		begin := time.Now()
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() {
				if err := do(i); err != nil {
					t.Errorf("client %d: %s: %v", i, what, err)
				}
			})
		}
		if wg.Wait(); t.Failed() {
			t.FailNow()
		}
		t.Logf("%d clients %s in %s of fake time", n, what, time.Since(begin).Round(time.Millisecond))
	}
	together("connect", c.clients, func(i int) (err error) {
		all[i], err = client.Open(ctx, client.Config{
			Addrs: []string{s.Servers[0].host.IP + ownPort}, KeyFile: s.key(), Network: s.Net.Host(crowdHost),
			Lease: i%4 > 0, Timeout: c.timeout,
		})
		return err
	})
	together("look up the file", c.clients, func(i int) error {
		_, err := all[i].Lookup(ctx, eggs.Root, "popular")
		return err
	})
	want := crc32.ChecksumIEEE(data)
	together("read it", c.readers, func(i int) error {
		r, err := all[i].Open(ctx, w.ID())
		if err != nil {
			return err
		}
		defer r.Close()
		got := crc32.NewIEEE() // a copy for each reader would take gigabytes
		n, err := io.Copy(got, io.NewSectionReader(r, 0, r.Size()))
		if err == nil && (int(n) != len(data) || got.Sum32() != want) {
			err = fmt.Errorf("%d bytes that differ from the file", n)
		}
		return err
	})
	require.NoError(t, s.client.Rename(ctx, eggs.Root, "popular", eggs.Root, "renamed", false))
	together("see a rename", c.clients, func(i int) error {
		_, err := all[i].Lookup(ctx, eggs.Root, "renamed")
		return err
	})
	return all
}
