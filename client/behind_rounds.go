package client

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/wire"
)

const (
	// behindAtOnce is how many changes of a round are on their way to one group at the same time.
	behindAtOnce = 256
	// gatherTime is how long a round gathers at least, unless somebody waits for it. A commit costs nearly the same for
	// many changes as for one. It is also what a crash loses of the last changes.
	gatherTime = 25 * time.Millisecond
	// lateAfter is how long a round waits for all groups. A failover takes half a second.
	lateAfter = time.Second
	// beatEvery is how often leases are renewed that changes still need.
	beatEvery = lease.Trust / 3
)

// rounds sends one round after the other until there is none.
//
// While one round is on its way the next one gathers, so the shards get many changes at a time. A round leaves when the
// one before has landed: after a crash of this machine the last round may be torn, and what came before it is whole.
// Only a group that takes nothing for lateAfter is not waited for any longer, or it would hold up all the others.
func (b *behind) rounds() {
	for {
		b.gather()
		b.mu.Lock()
		round := b.next
		b.next = nil
		b.running = len(round) > 0
		b.mu.Unlock()
		if len(round) == 0 {
			return
		}
		landed := make(chan struct{})
		if !b.c.spawn(func() {
			defer close(landed)
			b.send(round)
		}) {
			b.send(round) // which fails, as the client is closed
			continue
		}
		select {
		case <-landed:
		case <-time.After(lateAfter):
			b.late(round)
		}
	}
}

// late notes which changes of a round have not landed in time.
func (b *behind) late(round []*late) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range round {
		if _, is := b.all[l]; is {
			close(l.overdue)
			b.overdue[l.dir.Shard().Group()]++
		}
	}
}

// gather returns when the next round is worth a commit.
func (b *behind) gather() {
	b.mu.Lock()
	wait := time.Duration(0)
	if len(b.next) > 0 && len(b.next) < behindAtOnce {
		wait = gatherTime - time.Since(b.next[0].since)
	}
	b.mu.Unlock()
	if wait <= 0 {
		return
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-b.wanted:
	case <-b.c.ctx.Done():
	}
}

// send sends changes, each after those that it follows, and returns when all have landed.
func (b *behind) send(round []*late) {
	var all sync.WaitGroup
	slots := map[eggs.GroupID]chan struct{}{}
	for _, l := range round {
		g := l.dir.Shard().Group()
		if slots[g] == nil {
			slots[g] = make(chan struct{}, behindAtOnce)
		}
		free := slots[g]
		all.Go(func() {
			free <- struct{}{}
			defer func() { <-free }()
			for _, e := range l.after {
				<-e.done
			}
			b.mu.Lock()
			l.sent, l.after = true, nil
			b.mu.Unlock()
			err := l.run(b.c.ctx, l)
			if err != nil && b.isDone(b.c.ctx, l) {
				err = nil
			}
			b.land(l, err)
		})
	}
	all.Wait()
}

// isDone reports whether a change of a name was made that is refused now. That happens when the first answer was lost,
// and the session with it.
func (b *behind) isDone(ctx context.Context, l *late) bool {
	if l.name == "" {
		return false
	}
	ans, err := b.c.queryCommitted(ctx, &wire.ShardQuery{
		Shard: uint32(l.dir.Shard()),
		Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: uint64(l.dir), Name: l.name}},
	})
	target := eggs.InodeID(ans.GetLookup().GetTarget()) // 0: the name does not exist
	if l.to != 0 {
		return err == nil && target == l.to
	}
	return eggs.KindOf(err) == eggs.NotExist || err == nil && target != l.gone
}

// land notes the outcome of a change.
func (b *behind) land(l *late, err error) {
	if !l.told.Load() { // it failed before it was sent
		l.own.end(0, nil, err)
	}
	if err != nil {
		b.failed.Add(1)
		b.c.log.Error("a change that had been answered is lost",
			"change", l.what, "dir", l.dir, "file", l.file, "err", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		for _, id := range []eggs.InodeID{l.dir, l.file} {
			if id != 0 && b.lost[id] == nil && len(b.lost) < behindMost {
				b.lost[id] = err
			}
		}
	}
	select {
	case <-l.overdue:
		g := l.dir.Shard().Group()
		if b.overdue[g]--; b.overdue[g] == 0 {
			delete(b.overdue, g)
		}
	default:
	}
	delete(b.all, l)
	b.bytes -= l.bytes
	for _, t := range l.own.Touched() {
		if b.last[t] == l {
			delete(b.last, t)
		}
	}
	if t := (lease.Touch{Inode: uint64(l.file)}); b.last[t] == l {
		delete(b.last, t)
	}
	close(l.done)
	close(b.landed)
	b.landed = make(chan struct{})
}

// beat renews the leases that changes still need, as long as there are some.
func (b *behind) beat() {
	for {
		select {
		case <-time.After(beatEvery):
		case <-b.c.ctx.Done():
			return
		}
		b.mu.Lock()
		groups := map[eggs.GroupID]bool{}
		for l := range b.all {
			if time.Since(l.since) > beatEvery { // otherwise the changes themselves renew them
				groups[l.dir.Shard().Group()] = true
			}
		}
		b.beating = len(b.all) > 0
		over := !b.beating
		b.mu.Unlock()
		if over {
			return
		}
		if l := b.c.leases.Load(); l != nil && len(groups) > 0 {
			l.beat(b.c.ctx, groups)
		}
	}
}
