package repair_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const workerHost = "127.0.0.2"

// remoteWorker is a worker on a host of its own, and a span of 4+2.
type remoteWorker struct {
	*repair.Worker
	net   *memnet.Network
	world *memcluster.World
	c     *client.Client
	span  *client.BlockSpan
}

func newRemoteWorker(t *testing.T, spanSize int) remoteWorker {
	x := remoteWorker{net: memnet.New(1)}
	x.world, x.c = memcluster.NewWithPolicy(t, memcluster.Config{Nodes: 4, Disks: 2, Network: x.net.Host("127.0.0.1")},
		&wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 32 << 20, D: 4, P: 2}}}})
	id, _ := putBytes(t, x.c, "f", spanSize)
	x.span = spansOf(t, x.c, id)[0]
	x.Worker = repair.NewWorker(x.world.ClientWith(client.Options{Network: x.net.Host(workerHost)}),
		repair.WorkerConfig{Rate: -1, Background: true})
	return x
}

// move has a leader send the worker a request for the span's first block.
func (x remoteWorker) move(t *testing.T) error {
	return leaderOf(t, x.c, x.Worker).Move(t.Context(), x.span, 0, spareDisks(x.world, x.span)[0].ID)
}

// TestSlowWorker: a block that needs longer than a scratch file lives is transferred once in each direction.
func TestSlowWorker(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const block = 2 << 20
		x := newRemoteWorker(t, 4*block)
		x.net.SetRate(workerHost, block/400)
		began := time.Now()
		require.NoError(t, x.move(t))
		took, traffic := time.Since(began), x.net.Traffic(workerHost).StreamBytes
		if took < 800*time.Second || traffic > 5*block/2 || x.Stats().Blocks != 1 {
			t.Errorf("%+v took %v and %d bytes", x.Stats(), took, traffic)
		}
	})
}

// TestOverloadIsNoLoss: a span counts as lost only if its disks say so.
func TestOverloadIsNoLoss(t *testing.T) {
	for name, c := range map[string]struct {
		fault       func(*memcluster.Disk)
		moved, lost bool
	}{
		"silent":           {fault: func(d *memcluster.Disk) { d.Stall(true) }},
		"busy":             {fault: func(d *memcluster.Disk) { d.Busy(1 << 20) }},
		"busy for a while": {fault: func(d *memcluster.Disk) { d.Busy(70) }, moved: true},
		"not served":       {fault: func(d *memcluster.Disk) { d.Fail(eggs.E("", eggs.Unavailable, "")) }, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newRemoteWorker(t, 200_000)
				for _, b := range x.span.Blocks[:3] {
					c.fault(x.world.Disk(eggs.DiskID(b.Disk)))
				}
				if err := x.move(t); (err == nil) != c.moved || (x.Stats().Lost > 0) != c.lost {
					t.Errorf("%+v, %v", x.Stats(), err)
				}
			})
		})
	}
}
