package blockd

import (
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRepairWaitsInQueue: a put of repair waits for its rate for longer than any timeout. Its sender hears from the
// disk every second, and clients are served meanwhile, though the disk has only one slot.
func TestRepairWaitsInQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRig(t, 1, func(c *Config) { c.MaxRequests = 2 })
		s, p, client, data := r.disk(0), r.pipe(), r.pipe(), pattern(1, pageSize)
		s.queue.SetRate(diskqueue.Repair, diskqueue.Rate{Bytes: pageSize / 64})
		cert := certFor(s.id, 1, data)
		req := putRequest(onWire(cert, r.keys.WriteMAC(cert)))
		req.Priority = wire.BlockRequest_REPAIR
		require.NoError(t, p.send(req))
		begin := time.Now()
		for {
			p.nc.SetDeadline(time.Now().Add(2 * queuedEvery))
			reply, err := p.receive()
			require.NoError(t, err)
			if reply.Admitted {
				break
			}
			if time.Since(begin) < 5*time.Second {
				require.NoError(t, client.probeDisk(s.id))
			}
		}
		if took := time.Since(begin); took < 63*time.Second || took > 64*time.Second {
			t.Errorf("admitted after %v", took)
		}
		_, err := p.nc.Write(append(sumsOf(data), data...))
		require.NoError(t, err)
		_, err = p.receive()
		require.NoError(t, err)
		require.NoError(t, client.check(s.id, 1, cert.Size, cert.CRC))

		cert.Disk++ // a refusal expects no payload, and leaves the connection usable
		req.GetPut().Certificate = onWire(cert, r.keys.WriteMAC(cert))
		_, err = p.call(req)
		wantKind(t, err, eggs.BadDisk)
		req.GetPut().Certificate.Disk--
		_, err = p.call(req)
		wantKind(t, err, eggs.Permission)
	})
}
