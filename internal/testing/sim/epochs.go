package sim

import (
	"context"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// The steps of an epoch go to all 256 shards, of which a run uses a few. The others answer at once, and get the
// steps as the beginning of their log if they are used later.

// missedStep is a step that a shard got before its first use.
type missedStep struct {
	step *wire.EpochStep
	at   eggs.Time
}

// answerIfUnused notes a step for a shard that does not exist yet, and reports whether it is such a one.
func (w *World) answerIfUnused(r *wire.ShardRequest) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	id := eggs.GroupID(r.Shard)
	if w.groups[id] != nil {
		return false
	}
	if k := r.Epoch.Kind; k == wire.EpochStep_START || k == wire.EpochStep_UNPIN {
		w.snapshots.missed[id] = append(w.snapshots.missed[id], missedStep{r.Epoch, eggs.TimeOf(time.Now())})
	}
	return true
}

// firstEntries returns the log with which a group is created. w.mu is held.
func (w *World) firstEntries(id eggs.GroupID) (log []*proposal) {
	for _, m := range w.snapshots.missed[id] {
		data, _ := (&wire.ShardEntry{
			Version: wire.MaxVersion, Clock: int64(m.at), Request: &wire.ShardRequest{Shard: uint32(id), Epoch: m.step},
		}).MarshalVT()
		log = append(log, &proposal{data: data, by: &leadership{}})
	}
	return log
}

// epochStep sends a step until the shard answers, as a node's client does. Apart from the usual faults, any step may be
// the last of the coordinator's leader. In one epoch of three some shards get a step late, and others fail over after
// it. Both are changed meanwhile, so the starts of such an epoch are often not of one instant.
func (s shardRouter) epochStep(ctx context.Context, r *wire.ShardRequest) (*wire.ShardReply, error) {
	w, shard := s.w, eggs.ShardID(r.Shard)
	if w.answerIfUnused(r) {
		return &wire.ShardReply{}, nil
	}
	name := w.seed.of('E', uint64(shard), uint64(w.now()))
	troubled := w.faultsOn() && w.seed.one(3, 'E', r.Epoch.Epoch) && r.Epoch.Kind != wire.EpochStep_FLUSH
	late := w.seed.one(2, name, 1)
	if r.Epoch.Kind != wire.EpochStep_START { // faults matter less in the other steps
		troubled = troubled && w.seed.one(4, name, 7)
	}
	if troubled && late {
		delay := w.seed.between(60*time.Millisecond, 160*time.Millisecond, name, 2)
		w.changeSoon(shard, delay-10*time.Millisecond, name)
		backoff.Sleep(ctx, delay)
	}
	if w.faultsOn() && w.seed.one(150, name, 3) {
		w.depose(eggs.CDCGroup, name)
	}
	for pause := time.Millisecond; ; pause = min(2*pause, time.Second/4) {
		m, err := w.send(ctx, message{s.from, shard.Group(), r})
		if err == nil && troubled && !late {
			w.depose(shard.Group(), name)
			w.changeSoon(shard, w.seed.between(0, 20*time.Millisecond, name, 5), name+1)
		}
		if err == nil || w.over() || !backoff.Sleep(ctx, w.seed.between(pause/2, pause, name, 6)) {
			reply, _ := m.(*wire.ShardReply)
			return reply, err
		}
	}
}

// depose replaces the leader of a group quickly. The old one may not notice for a while.
func (w *World) depose(id eggs.GroupID, name uint64) {
	g := w.group(id)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.endLeadership(w.seed.between(-50*time.Millisecond, 50*time.Millisecond, name, 'i'),
		w.seed.between(time.Microsecond, 5*time.Millisecond, name, 'e'))
}

// changeSoon changes the mode of a directory of a shard after a delay, if the actors have one there.
func (w *World) changeSoon(shard eggs.ShardID, delay time.Duration, name uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, dir := range slices.Concat(w.volumes.dirs[0], w.volumes.roots) {
		if dir.Shard() == shard {
			time.AfterFunc(delay, func() {
				c, mode := w.snapshots.bystander, uint32(name%0o777)
				_, err := c.SetAttr(w.ctx, dir, client.SetAttr{Mode: &mode})
				c.checkError("chmod", err)
			})
			return
		}
	}
}

// queryOrRefusal is cdc.Config.Query.
func (s shardRouter) queryOrRefusal(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	answer, err := s.Query(ctx, q)
	if err == nil && answer.Error != nil {
		return nil, answer.Error.AsError()
	}
	return answer, err
}
