//go:build grow

package whole

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// maxClientMemory is how many bytes the nodes may keep for an idle client, which has two RPC connections here.
const maxClientMemory = 300_000

// TestScaleClients: three nodes serve 5,000 clients, or EGGS_CLIENTS, of which a fifth read one file at once, without
// an error. The nodes have as many connections as under their systemd unit.
func TestScaleClients(t *testing.T) {
	clients := 5000
	if s := os.Getenv("EGGS_CLIENTS"); s != "" {
		_, err := fmt.Sscan(s, &clients)
		require.NoError(t, err)
	}
	runScenario(t, func(s *scenario) {
		debug.SetGCPercent(100) // the clients keep gigabytes
		c := crowd{nodes: 3, clients: clients, readers: clients / 5, maxConns: wire.DefaultMaxConns, fileSize: 16 << 20}
		checkMemory(s, c.run(s))
	})
}

// checkMemory closes the clients, and reports the memory of a client and what the nodes keep for one. To tell the two
// apart, the nodes do not hear of the closing at first.
func checkMemory(s *scenario, all []*client.Client) {
	inUse := func() int {
		runtime.GC()
		runtime.GC() // for the pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc + m.StackInuse)
	}
	for _, server := range s.Servers {
		s.Net.Set(crowdHost, server.host.IP, memnet.Path{Cut: true})
	}
	time.Sleep(time.Millisecond)
	both, n := inUse(), len(all)
	var wg sync.WaitGroup
	for _, c := range all {
		wg.Go(func() { c.Close() })
	}
	wg.Wait()
	clear(all)
	time.Sleep(time.Millisecond)
	nodes := inUse()
	s.Net.Heal()
	time.Sleep(time.Second)
	each := (nodes - inUse()) / n
	s.t.Logf("a client takes %d KB, and %d KB on the nodes", (both-nodes)/n/1000, each/1000)
	if each > maxClientMemory {
		s.t.Errorf("the nodes keep %d bytes for a client, want at most %d", each, maxClientMemory)
	}
}
