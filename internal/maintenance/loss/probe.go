package loss

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Probe is Check that also asks the disks, and may return ErrUnavailable. It reports bad blocks to the file's shard, as
// a reader does. Kind Timeout if too many disks are busy or silent to tell.
func (k *Checker) Probe(ctx context.Context, file *client.Attr) error {
	return k.eachSpan(ctx, file, func(s *client.BlockSpan) error {
		for {
			result := k.probeSpan(ctx, s)
			if !IsUnreadable(result) {
				return result
			}
			now, _, err := k.c.BlockSpans(ctx, file.ID, s.Offset)
			if err != nil {
				return err
			}
			if len(now) == 0 || slices.Equal(now[0].BlockIDs(), s.BlockIDs()) {
				return result
			}
			s = now[0] // a repair or a rewrite has replaced blocks since they were listed
		}
	})
}

// probeSpan reads the parity blocks only if a data block is missing.
func (k *Checker) probeSpan(ctx context.Context, s *client.BlockSpan) error {
	state := k.knownState(s)
	if err := verdict(state); err != nil {
		return err
	}
	silent := make([]error, len(s.Blocks))
	probe := func(from, to int) {
		var all sync.WaitGroup
		for i := from; i < to; i++ {
			if b := &state.Blocks[i]; b.State == safety.Good {
				all.Go(func() { b.State, silent[i] = k.probeBlock(ctx, s, s.Blocks[i]) })
			}
		}
		all.Wait()
	}
	probe(0, int(s.Parity.D))
	if slices.ContainsFunc(state.Blocks[:s.Parity.D], func(b safety.Block) bool { return b.State != safety.Good }) {
		probe(int(s.Parity.D), len(s.Blocks))
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := verdict(state)
	if cause := errors.Join(silent...); cause != nil && result == ErrUnavailable {
		return &eggs.Error{Op: "loss.Probe", Inode: s.File, Kind: eggs.Timeout, Err: cause}
	}
	return result
}

// probeBlock also returns the error of a disk that has not answered, although its node is alive.
func (k *Checker) probeBlock(ctx context.Context, s *client.BlockSpan, b *wire.Certificate) (safety.State, error) {
	if !onLiveNode(k.c.Routes(), b.Disk) {
		return safety.Down, nil
	}
	err := blocks.New(k.c).ProbeBlock(ctx, b)
	switch kind := eggs.KindOf(err); {
	case err == nil:
		return safety.Good, nil
	case kind == eggs.NotExist || kind == eggs.Corrupt:
		bad := &wire.BadBlock{File: uint64(s.File), Offset: uint64(s.Offset), Disk: b.Disk, Block: b.Block}
		_ = client.ReportBad(ctx, k.c, bad) // otherwise the scrubber finds it
		return safety.Damaged, nil
	case isRefusal(err):
		return safety.Down, nil
	}
	return safety.Down, err
}

// Confirm reports whether too many blocks of a span are bad or out of reach. It is for a read that has failed with
// Kind Unavailable, which a timeout on a full link causes too. It has the disks check their blocks, which transfers no
// data. A block counts as good if its node is alive, and busy or silent.
func Confirm(ctx context.Context, c client.Operator, s *client.BlockSpan) bool {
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
