package registration

import (
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/wire"
)

const (
	// A request for rights that waits is repeated after pauses that double, in case a recall or its answer was lost.
	// Each repetition costs a commit. The longest pause bounds the delay after the eviction of a dead holder.
	minLeasePause = 50 * time.Millisecond
	maxLeasePause = time.Second
	// maxLeaseBytes bounds the leases in one request, which may have 2 MiB with its names and locks.
	maxLeaseBytes = 512 << 10
)

// leaseSet is the write leases in a directory, and what the shard has yet to learn of them.
type leaseSet struct {
	open     map[uint64]*Lease // by number, until the shard has dropped them
	changed  map[*Lease]struct{}
	ended    []*Lease
	refusals []*wire.WriteRefusal
	due      bool // otherwise the changes wait for another request, or for the next tick
}

func (s *leaseSet) hasNews() bool { return len(s.changed)+len(s.ended)+len(s.refusals) > 0 }

// hasUpdates reports whether there is news about leases that the shard has. It never refuses these with Locked.
func (s *leaseSet) hasUpdates() bool {
	for l := range s.changed {
		if l.recorded {
			return true
		}
	}
	return len(s.ended)+len(s.refusals) > 0
}

// send has the lease sent to the shard. mu is held, and the caller updates the directory.
func (l *Lease) send() {
	if !l.state.Lost {
		l.d.leases.changed[l] = struct{}{}
		l.d.leases.due = true
	}
}

// sendEnd has the shard drop a lease. If no other client is concerned, the next file's request takes that along.
func (l *Lease) sendEnd() {
	s := &l.d.leases
	switch {
	case s.open[l.number] == nil:
	case !l.recorded && l.sent == l.answered:
		delete(s.open, l.number)
	default:
		s.ended = append(s.ended, l)
		s.due = s.due || !l.held.IsAll() || len(l.recalls) > 0 || l.state.Creates || l.state.Kind == writelease.Turn
	}
}

// leaseBatch is what one request says about leases.
type leaseBatch struct {
	updates  []leaseUpdate
	ended    []*Lease
	refusals []*wire.WriteRefusal
}

// leaseUpdate is a lease as it was sent.
type leaseUpdate struct {
	*Lease
	asked  *leaseRequest // may be nil
	begins uint64
}

// takeLeases moves the news about leases to a request. New leases are left out, unless withNew is set.
func (d *directory) takeLeases(v *wire.Register, withNew bool) *leaseBatch {
	s := &d.leases
	b := &leaseBatch{ended: s.ended, refusals: s.refusals}
	s.ended, s.refusals = nil, nil
	v.Refusals = b.refusals
	for _, l := range b.ended {
		v.EndedLeases = append(v.EndedLeases, l.number)
	}
	size := 0
	for l := range s.changed {
		if size > maxLeaseBytes || len(b.updates) == maxNames {
			break
		}
		if l.recorded || withNew {
			size += b.add(v, l).SizeVT()
		}
	}
	s.due = s.due && len(s.changed) > 0
	return b
}

// takeDelegated adds the leases that were granted under the delegation to the request that returns it.
func (d *directory) takeDelegated(v *wire.Register) *leaseBatch {
	b := &leaseBatch{}
	for _, l := range d.leases.open {
		if l.reg != nil && !l.recorded {
			b.add(v, l)
		}
	}
	return b
}

func (b *leaseBatch) add(v *wire.Register, l *Lease) *wire.WriteLease {
	s, u := &l.state, leaseUpdate{Lease: l, begins: l.begins}
	w := &wire.WriteLease{
		Number: l.number, Kind: s.Kind, Name: s.Name, File: uint64(s.File), Creates: s.Creates,
		ByName: s.ByName && l.reg == nil, Reserved: s.Reserved, Rights: l.held.Wire(), Begun: s.Begun,
	}
	if q := l.request; q != nil && !q.done {
		u.asked, w.Request = q, q.Wire(q.number)
	}
	delete(l.d.leases.changed, l)
	l.sent++
	w.Update = l.sent
	b.updates, v.Leases = append(b.updates, u), append(v.Leases, w)
	return w
}

// asksForNew reports whether the batch has a lease that a delegate would have granted, and whether that needs a
// delegation which postpones links.
func (b *leaseBatch) asksForNew() (some, postponing bool) {
	for _, u := range b.updates {
		if u.reg == nil {
			some, postponing = true, postponing || u.needsPostponing()
		}
	}
	return some, postponing
}

// finishLeases records the shard's answer to a batch. Without one, the batch is sent again. That also happens while a
// leader has not learned of the protocol with write leases yet, and so ignores them.
func (t *Table) finishLeases(d *directory, b *leaseBatch, reply *wire.ShardReply) (answered bool) {
	var states []*wire.WriteLeaseState
	if reply != nil {
		states = reply.Results[0].GetRegistered().GetLeases()
	}
	s := &d.leases
	if reply == nil || len(states) != len(b.updates) {
		for _, u := range b.updates {
			u.sent--
			if u.recorded || u.reg == nil && u.request != nil && !u.request.done {
				u.send()
			}
		}
		s.ended = append(s.ended, b.ended...)
		s.ended = slices.DeleteFunc(s.ended, func(l *Lease) bool {
			if !l.recorded {
				delete(s.open, l.number)
			}
			return s.open[l.number] == nil
		})
		if d.reg != nil {
			s.refusals = append(s.refusals, b.refusals...)
		}
		s.due = s.hasNews()
		return false
	}
	for _, l := range b.ended {
		delete(s.open, l.number)
	}
	for i, u := range b.updates {
		u.finish(states[i])
	}
	return true
}

// finish records the shard's answer about one lease.
func (u leaseUpdate) finish(answer *wire.WriteLeaseState) {
	l, s, w := u.Lease, &u.state, answer.GetLease()
	l.answered, l.recorded, l.reg = l.sent, answer.Recorded, l.d.reg
	if !l.recorded {
		delete(l.d.leases.changed, l)
	}
	if s.Lost {
		return
	}
	s.File, s.Creates = eggs.InodeID(w.GetFile()), s.Creates && w.GetCreates()
	if w.GetVersion() != 0 {
		s.Name, s.Version = w.Name, eggs.InodeID(w.Version)
	}
	s.Unleased, s.InPlace, s.Superseded = w.GetUnleased(), w.GetInPlace(), w.GetSuperseded()
	s.Rivals, s.Outranked = answer.Rivals, answer.Outranked
	if u.begins == l.begins && w.GetBegun() != 0 {
		s.Begun = w.Begun
	}
	if answer.Granted != nil {
		l.grant(writelease.RightsOf(answer.Granted), eggs.InodeID(answer.Target))
	}
	switch q := u.asked; {
	case q == nil:
	case w.GetRequest() != nil:
		l.repeatLater()
	case w.GetRefusal() != 0:
		q.done, q.err = true, &eggs.Error{Kind: eggs.Kind(w.Refusal), Err: ErrRefused}
	default:
		q.done = true
	}
	// The grant may answer a canceled request. The next one must not queue behind those that wait for these rights.
	if q := l.request; q != nil && q != u.asked && s.Rights.Covers(q.Request) && !l.isUnranked() {
		q.done = true
	}
	l.deliver()
}

// failNew ends the requests of the batch's new leases, after the shard has refused it.
func (b *leaseBatch) failNew(err error) {
	for _, u := range b.updates {
		if u.reg == nil && u.asked != nil {
			u.asked.done, u.asked.err = true, err
		}
	}
}

// repeatLater sends a request that waits again, unless that happens for another reason first.
func (l *Lease) repeatLater() {
	t, sent := l.t, l.sent
	l.pause = min(max(2*l.pause, minLeasePause), maxLeasePause)
	time.AfterFunc(l.pause, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.sent == sent {
			l.send()
			t.update(l.d)
		}
	})
}

// sendLeaseUpdates sends what other clients may wait for, while requests for names and locks are paused.
func (t *Table) sendLeaseUpdates(d *directory) {
	v := &wire.Register{}
	b := d.takeLeases(v, false)
	t.finishLeases(d, b, t.record(d, v, nil, nil))
}

// forgetLeases ends the leases of a registration that the shard no longer has.
func (d *directory) forgetLeases() {
	s := &d.leases
	s.ended, s.refusals = nil, nil
	for _, l := range s.open {
		if l.reg != nil || l.state.Lost { // any other goes to the next registration
			l.forget()
		}
	}
}

// forget ends a lease that the shard no longer has. mu is held.
func (l *Lease) forget() {
	if !l.state.Lost && l.holder != nil {
		go l.holder.Lost()
	}
	l.state.Lost, l.state.Rights = true, writelease.Rights{}
	delete(l.d.leases.open, l.number)
	delete(l.d.leases.changed, l)
}
