package repair

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/blockio"
	"eggsfs/wire"
)

// How a span is repeated whose disks or links are overloaded. The command line has no later round.
const (
	busyTries = 4
	busyPause = 2 * time.Second // it doubles with each try
)

// retryBusy calls f until it has another result than Kind Busy, at most busyTries times.
func retryBusy(ctx context.Context, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		if eggs.KindOf(err) != eggs.Busy || try == busyTries || !backoff.Sleep(ctx, busyPause<<(try-1)) {
			return err
		}
	}
}

// ConfirmLoss reports whether too many blocks of a span are bad or out of reach. It is for a read that has failed with
// Kind Unavailable, which a timeout on a full link causes too. It has the disks check their blocks, which transfers no
// data. A block counts as good if its node is alive, and busy or silent.
func ConfirmLoss(ctx context.Context, c client.Operator, s *client.BlockSpan) bool {
	var bad atomic.Int64
	var all sync.WaitGroup
	for _, b := range s.Blocks {
		all.Go(func() {
			if !onLiveNode(c.Routes(), b.Disk) || isRefusal(c.CheckBlock(ctx, b)) {
				bad.Add(1)
			}
		})
	}
	all.Wait()
	return bad.Load() > int64(s.Parity.P) && ctx.Err() == nil
}

func onLiveNode(routes *wire.Routes, disk uint64) bool {
	i := slices.IndexFunc(routes.GetDisks(), func(d *wire.RouteDisk) bool { return d.Id == disk })
	return i >= 0 && slices.ContainsFunc(routes.Nodes, func(n *wire.RouteNode) bool {
		return n.Id == routes.Disks[i].Node && n.Alive
	})
}

// isRefusal reports whether a disk has answered with an error other than Busy. A failed connection is no answer.
func isRefusal(err error) bool {
	if errors.As(err, new(net.Error)) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false
	}
	return err != nil && !blockio.IsBusy(err) && !errors.Is(err, eggs.Timeout)
}
