package placer

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

const (
	watchEvery = time.Second // between checks for silent disks
	// shardWait bounds questions to the shards, so that one without a leader holds up no other decision.
	shardWait = 10 * time.Second
)

// DiskConfig is what WatchDisks needs of its node.
type DiskConfig struct {
	Client  Client
	Leads   func() bool                                // the coordinator
	Facts   func(context.Context) (*wire.Facts, error) // reads them from the coordinator's leader
	Members func() *gossip.View
	Unused  func(context.Context, eggs.DiskID) bool // whether it is certain that no file has a block on a disk
	Clock   func() eggs.Time
	Logger  *slog.Logger
	Event   func(level, text string)
}

// Client is the part of *client.Client that WatchDisks uses.
type Client interface {
	Policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error)
	CDC(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error)
}

// diskWatch is the state of WatchDisks during one leadership.
type diskWatch struct {
	DiskConfig
	timers diskTimers
}

// WatchDisks records which disks are silent, absent or back whenever the node leads the coordinator, until ctx ends.
func WatchDisks(ctx context.Context, c DiskConfig) {
	w := diskWatch{DiskConfig: c}
	for backoff.Sleep(ctx, watchEvery) {
		if !c.Leads() {
			w = diskWatch{DiskConfig: c}
		} else if err := w.step(ctx); err != nil && ctx.Err() == nil {
			c.Logger.Debug("silent disks", "err", err)
		}
	}
}

// step records the decisions that are due, unless another request changes the facts from which they were made.
func (w *diskWatch) step(ctx context.Context) error {
	facts, err := w.Facts(ctx)
	if err != nil {
		w.timers = diskTimers{} // the cluster may have been without a majority since the last step
		return err
	}
	w.timers.observe(facts, w.Members(), w.Clock())
	limited, cancel := context.WithTimeout(ctx, shardWait)
	defer cancel()
	decisions := w.timers.decide(sync.OnceValue(func() int { return w.width(limited) }))
	if len(decisions) == 0 {
		decisions = w.retireReplaced(limited, facts)
	}
	version := facts.Version
	for _, v := range decisions {
		reply, err := w.Client.CDC(ctx, &wire.CdcRequest{
			IfVersion: version, Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{Disk: v.disk, Mask: v.mask}},
		})
		if err != nil {
			return err
		}
		if reply.Version != version && v.text != "" {
			w.Event(v.level, v.text)
		}
		version = reply.Version
	}
	return nil
}

// width returns how many disks a span of the root's policy needs. If that is unknown, no number is enough.
func (w *diskWatch) width(ctx context.Context) (disks int) {
	p, err := w.Client.Policies(ctx, eggs.Root)
	if err != nil {
		return math.MaxInt
	}
	for _, class := range p.Span {
		disks = max(disks, class.Parity.Blocks())
	}
	return disks
}

// retireReplaced completes an operator's replacement of absent disks, once no file needs them.
func (w *diskWatch) retireReplaced(ctx context.Context, facts *wire.Facts) (all []*diskDecision) {
	for _, d := range facts.Disks {
		if d.Replaced && !d.Retired && w.Unused(ctx, eggs.DiskID(d.Id)) {
			next := &wire.DiskFact{Id: d.Id, Retired: true, Why: "replaced by a new disk"}
			all = append(all, &diskDecision{
				next, maskRetired, "info", diskName(d) + " is retired: a new disk has its path, and no file needs it",
			})
		}
	}
	return all
}
