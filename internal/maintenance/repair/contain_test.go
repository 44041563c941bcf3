package repair_test

import (
	"context"
	"errors"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// panicking stands for a bug in the repair of one file.
type panicking struct {
	blocks.Operator
	file eggs.InodeID
}

func (p panicking) RecoverBlocks(ctx context.Context, s *client.BlockSpan, at []int) (*blocks.Recovered, error) {
	if s.File == p.file {
		panic("planted")
	}
	return p.Operator.RecoverBlocks(ctx, s, at)
}

// A panic costs the repair of its file. That keeps its blocks, and does not count as lost.
func TestPanicCostsOneFile(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 6, 100_000, 1000)
	span := spansOf(t, c, files.ids[0])[0]
	disk := eggs.DiskID(span.Blocks[0].Disk)
	w.SetDisk(bg, c, disk, "draining")
	ctx := bug.NewContext(bg, bug.NewLog(io.Discard))
	p := newCommand(panicking{blocks.New(c), files.ids[0]})
	if _, ok := errors.AsType[*bug.Error](p.Once(ctx, nil)); !ok || p.stats().Lost > 0 {
		t.Errorf("no failure of a bug: %+v", p.stats())
	}
	if n := on(t, c, files.ids[1:], disk); n > 0 || !slices.Equal(spansOf(t, c, files.ids[0])[0].BlockIDs(), span.BlockIDs()) {
		t.Errorf("%d blocks of other files are left, or the file has changed", n)
	}
	reply, err := p.worker.Serve(ctx, &wire.ReplaceBlocks{File: uint64(span.File), Old: span.BlockIDs(), Positions: []uint32{0}})
	require.NoError(t, err)
	if err := reply.Error.AsError(); err == nil || eggs.KindOf(err) != eggs.Other || reply.Unreadable {
		t.Errorf("a worker answers %v", reply)
	}
	files.verify(t, c)
}

// A panic at the end of a file's repair ended all nodes. It ends the round, which fails, and the next one does the work.
func TestPanicEndsRound(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 6, 100_000, 1000)
	disk := eggs.DiskID(spansOf(t, c, files.ids[0])[0].Blocks[0].Disk)
	w.SetDisk(bg, c, disk, "draining")
	ctx := bug.NewContext(bg, bug.NewLog(io.Discard))
	p := newLocal(panicking{blocks.New(c), files.ids[0]}, repair.AllShards{}, repair.SchedulerConfig{
		Event: func(string, string) { panic("planted") }, // the end of the failed file calls it
	})
	caught, ok := errors.AsType[*bug.Error](p.Once(ctx, nil))
	if st := p.stats(); !ok || !strings.Contains(caught.Func, t.Name()) || st.Lost > 0 || st.Queued > 0 {
		t.Errorf("%v, %+v", caught, st)
	}
	require.NoError(t, newCommand(c).Once(ctx, nil))
	if n := on(t, c, files.ids, disk); n > 0 {
		t.Errorf("%d blocks are left", n)
	}
	files.verify(t, c)
}

// A drain goes on after a panic in the goroutine of a round, or in that of a pass, which nobody may wait for.
func TestDrainSurvivesPanics(t *testing.T) {
	for name, in := range map[string]string{"round": "(*round).refresh", "pass": "(*round).scanAll"} {
		t.Run(name, func(t *testing.T) {
			w, c := newLargeWorld(t)
			files := putFiles(t, c, 3, 100_000, 1000)
			disk := eggs.DiskID(spansOf(t, c, files.ids[0])[0].Blocks[0].Disk)
			w.SetDisk(bg, c, disk, "draining")
			var met atomic.Bool
			shards := fakeShards{leads: func(s eggs.ShardID) bool {
				if !met.Load() && within(in) && !met.Swap(true) {
					panic("planted")
				}
				return s == files.ids[0].Shard()
			}}
			p := newLocal(c, shards, repair.SchedulerConfig{Interval: time.Millisecond})
			background(t, func(ctx context.Context) { p.RunRounds(bug.NewContext(ctx, bug.NewLog(io.Discard))) })
			wait.Until(t, "the disk is empty", func() bool { return met.Load() && on(t, c, files.ids[:1], disk) == 0 })
			files.verify(t, c)
		})
	}
}

// within reports whether a function is on the caller's stack.
func within(function string) bool {
	stack, _, _ := strings.Cut(string(debug.Stack()), "created by")
	return strings.Contains(stack, function)
}

// panickingReplica stands for a bug in a shard's reader.
type panickingReplica struct{ repair.Replica }

func (panickingReplica) Shapes() *wire.ColocatedSpans { panic("planted") }

// A panic in Shard.Shapes ended all nodes. Repair catches it, and still drains disks.
func TestPanicInReplica(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 1, 100_000, 0)
	disk := eggs.DiskID(spansOf(t, c, files.ids[0])[0].Blocks[0].Disk)
	w.SetDisk(bg, c, disk, "draining")
	log := bug.NewLog(io.Discard)
	p := newLocal(c, repair.LocalShards{
		Hosted: func(s eggs.ShardID) repair.Replica { return panickingReplica{w.Shard(s)} },
		Led:    func(s eggs.ShardID) bool { return s == files.ids[0].Shard() },
	}, repair.SchedulerConfig{Interval: time.Millisecond, GrowthDelay: time.Millisecond})
	background(t, func(ctx context.Context) { p.Run(bug.NewContext(ctx, log)) })
	wait.Until(t, "the panic is caught", func() bool { return len(log.Counts()) > 0 })
	wait.Until(t, "the disk is empty", func() bool { return on(t, c, files.ids, disk) == 0 })
}

// panickingWithin stands for a bug in a function that calls the client.
type panickingWithin struct {
	client.Operator
	function string
}

func (p panickingWithin) meet() {
	if within(p.function) {
		panic("planted")
	}
}

func (p panickingWithin) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	p.meet()
	return p.Operator.Query(ctx, q)
}

func (p panickingWithin) CheckBlock(ctx context.Context, cert *wire.Certificate) error {
	p.meet()
	return p.Operator.CheckBlock(ctx, cert)
}

// Work that repair spreads over goroutines fails if one of them panics. It neither succeeds nor finds a bad block.
func TestPanicFailsParallelWork(t *testing.T) {
	w, c, files := newUnbalancedWorld(t, 3)
	openNodes(w, c, 3)
	disks := []eggs.DiskID{w.Disks()[0].ID}
	ctx := bug.NewContext(bg, bug.NewLog(io.Discard))
	scrub := func(c client.Operator) error {
		onBad := func(b *wire.BadBlock) { t.Errorf("reported as bad: %v", b) }
		return repair.NewVerifier(c, repair.VerifierConfig{Rate: -1, Bad: onBad}).All(ctx)
	}
	for function, run := range map[string]func(client.Operator) error{
		"(*verification).addFile": scrub,
		"(*verification).work":    scrub,
		"(*Scheduler).eachIn":     func(c client.Operator) error { return newCommand(c).SpreadAll(ctx) },
		"repair.listLeft": func(c client.Operator) error {
			_, err := repair.LeftOn(ctx, c, disks)
			return err
		},
		"repair.eachShardOn": func(c client.Operator) error {
			_, err := repair.RemainingOn(ctx, c, disks)
			return err
		},
		"repair.LayoutsOn": func(c client.Operator) error {
			_, err := repair.LayoutsOn(ctx, c, disks)
			return err
		},
	} {
		err := run(panickingWithin{c, function})
		if _, ok := errors.AsType[*bug.Error](err); !ok {
			t.Errorf("%s: %v", function, err)
		}
	}
	files.verify(t, c)
}
