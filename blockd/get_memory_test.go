package blockd

import (
	"crypto/tls"
	"net"
	"runtime"
	"testing"
	"testing/synctest"

	"eggsfs/internal/bulk"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their buffers through one collection
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// A reader that stalls holds its pages and their ciphertext. Readers beyond the node's limit hold neither.
func TestMemoryOfSlowReaders(t *testing.T) {
	needs.Time(t)
	synctest.Test(t, func(t *testing.T) {
		const readers, size, perRequest = DefaultMaxRequests + 128, 3 << 20, 640 << 10
		r := newPipeRig(t, 2)
		server, err := testKey().ServerTLS(auth.Identity{Node: 1}, wire.ALPNBlock)
		require.NoError(t, err)
		server.SessionTicketsDisabled = true // a pipe has no room for a ticket
		client, err := testKey().ClientTLS(auth.Identity{}, wire.ALPNBlock)
		require.NoError(t, err)
		for disk := range 2 {
			require.NoError(t, r.pipe().put(r.disk(disk).id, 1, pattern(1, size)))
		}
		before := liveHeap()
		for i := range readers {
			here, there := net.Pipe()
			defer here.Close()
			go r.server.ServeConn(tls.Server(&bulk.Conn{Conn: there}, server))
			c := auth.BlockCert{Disk: r.disk(i % 2).id, Block: 1, Size: size}
			get := &wire.GetBlock{Certificate: onWire(c, r.keys.ReadMAC(c)), Length: size}
			p := &peer{t, tls.Client(here, client), r.keys}
			require.NoError(t, p.send(&wire.BlockRequest{Op: &wire.BlockRequest_Get{Get: get}}))
		}
		synctest.Wait()
		if busy := r.server.slots.inUse(); busy != DefaultMaxRequests {
			t.Fatalf("%d requests are in progress", busy)
		}
		if each := (liveHeap() - before) / DefaultMaxRequests; each > perRequest {
			t.Errorf("a request holds %d KiB", each>>10)
		}
	})
}
