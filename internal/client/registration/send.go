package registration

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

const (
	// A recall takes about one commit, so the first pause after Locked is short. The longest bounds the delay after a
	// dead delegate's eviction.
	minPause = 2 * time.Millisecond
	maxPause = 200 * time.Millisecond
	// maxNames is how many names one request reserves or releases, and how many registrations it ends. A shard accepts
	// 1024 verbs.
	maxNames = 512
	// maxLockVerbs is how many names one request locks or unlocks. Each takes up to 32 KiB of its 2 MiB.
	maxLockVerbs = 16
)

// step sends one request about a directory, and records its outcome. mu is held, and is released meanwhile.
type step func(*Table, *directory)

// next returns the step that is due, or nil. What others may wait for comes first, and is never refused with Locked.
func (d *directory) next() step {
	r := d.reg
	mustCreate := r == nil && len(d.claims) > len(d.wanted)
	leasesDue := (d.leases.due || mustCreate) && d.leases.hasNews()
	switch {
	case len(d.stale) > 0 || len(d.unsent) > 0 && d.flushes == 0:
		return (*Table).sendReleases
	case r != nil && r.removal:
		return (*Table).answerRemoval
	case r != nil && r.delegation != nil && r.delegation.flushed && d.flushes == 0:
		return (*Table).sendReturn
	case !d.paused && (len(d.wanted) > 0 || len(d.requests) > 0 || leasesDue):
		return (*Table).sendRequests
	case leasesDue && r != nil && d.leases.hasUpdates():
		return (*Table).sendLeaseUpdates
	case mustCreate:
		return (*Table).sendCreate
	}
	return nil
}

// sendAll takes the steps of a directory until none is due.
func (t *Table) sendAll(d *directory) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for step := d.next(); step != nil && !t.closed && t.ctx.Err() == nil; step = d.next() {
		step(t, d)
		d.sent++
		t.update(d)
	}
	d.sending = false
	t.update(d)
}

// commit sends verbs exactly once, until the outcome is known or the client is closed. It does not repeat them after
// Locked, since the table may have changed by then.
func (t *Table) commit(shard eggs.ShardID, fence []*wire.RegistrationId, verbs []*wire.Verb) (*wire.ShardReply, error) {
	for {
		msg, err := t.cfg.RPC.Do(t.ctx, &rpc.Change{
			Group: shard.Group(), Method: wire.MethodShard, WriteBehind: true,
			Build: func(session, sequence, lowest uint64) wire.Message {
				return &wire.ShardRequest{
					Shard: uint32(shard), Session: session, Sequence: sequence, Lowest: lowest, Verbs: verbs,
					Holder: t.cfg.Namespace.Holder(), Client: uint64(t.cfg.ID), Registrations: fence,
				}
			},
			Reply: func() wire.Message { return &wire.ShardReply{} },
			Refusal: func(m wire.Message) *wire.Error {
				if e := m.(*wire.ShardReply).Error; eggs.Kind(e.GetKind()) != eggs.Locked {
					return e
				}
				return nil
			},
		})
		if eggs.KindOf(err) == eggs.Timeout && t.ctx.Err() == nil { // no session could be opened
			continue
		}
		if err != nil {
			return nil, err
		}
		reply := msg.(*wire.ShardReply)
		if reply.Error == nil && len(reply.Results) != len(verbs) {
			return nil, eggs.E("", eggs.Corrupt, "the answer has too few results")
		}
		return reply, reply.Error.AsError()
	}
}

// query reads from a shard, and repeats that after Locked.
func (t *Table) query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	ctx, cancel := t.cfg.Limit(ctx)
	defer cancel()
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		msg, err := t.cfg.RPC.Query(ctx, eggs.GroupID(q.Shard), wire.MethodShardQuery, q,
			func() wire.Message { return &wire.ShardAnswer{} },
			func(m wire.Message) *wire.Error { return m.(*wire.ShardAnswer).Error })
		if eggs.KindOf(err) != eggs.Locked {
			ans, _ := msg.(*wire.ShardAnswer)
			return ans, err
		}
		if !backoff.Sleep(ctx, pause) {
			return nil, rpc.TimeoutError(ctx, false, err)
		}
	}
}

// register sends v and the locks, about the claims. It creates the registration if there is none. The reply and the
// error are both nil if the registration has been lost, and the step is void.
func (t *Table) register(d *directory, v *wire.Register, claims []*Claim, locks []*wire.NameLocks) (
	reply *wire.ShardReply, err error,
) {
	r := d.reg
	if r == nil {
		t.number++
		r = t.newRegistration(d, t.number)
		v.Create, v.Process = true, t.cfg.Process
	}
	v.Id = r.id
	verbs := []*wire.Verb{{Verb: &wire.Verb_Register{Register: v}}}
	for _, l := range locks {
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_SetLocks{SetLocks: &wire.SetLocks{Id: r.id, Locks: l}}})
	}
	for _, c := range claims {
		c.sending = true
	}
	err = t.unlocked(func() (err error) {
		reply, err = t.commit(d.id.Shard(), nil, verbs)
		return err
	})
	for _, c := range claims {
		c.sending = false
	}
	switch kind := eggs.KindOf(err); {
	case d.reg != r:
		return nil, nil
	case err == nil:
		r.live, d.time = true, max(d.time, eggs.Time(reply.Time))
		t.watch(d.id.Shard()) // the reply may be a new leader's
		return reply, nil
	case v.Create:
		d.reg = nil
	case kind == eggs.Evicted:
		t.lose(d, err)
		return nil, nil
	}
	return nil, err
}

// record is register for what the shard has no reason to refuse. If it does, the registration is given up, since the
// table cannot be made to match it. It returns nil unless the request was applied.
func (t *Table) record(d *directory, v *wire.Register, claims []*Claim, locks []*wire.NameLocks) *wire.ShardReply {
	reply, err := t.register(d, v, claims, locks)
	if err != nil && t.ctx.Err() == nil {
		t.lose(d, err)
	}
	if reply != nil {
		for _, c := range claims {
			c.record()
		}
	}
	return reply
}

// record notes that the shard has the name of a claim, which may have ended meanwhile.
func (c *Claim) record() {
	if c.recorded = true; c.ended {
		c.end()
	}
}

// sendReleases has the shard drop names and locks.
func (t *Table) sendReleases(d *directory) {
	v := &wire.Register{}
	for name := range d.stale {
		if len(v.Release) == maxNames {
			break
		}
		delete(d.stale, name)
		if c := d.names[name]; c == nil || !c.recorded { // otherwise it ends with that claim
			v.Release = append(v.Release, name)
		}
	}
	var locks []*wire.NameLocks
	for key := range d.unsent {
		if len(locks) == maxLockVerbs || d.flushes > 0 {
			break
		}
		delete(d.unsent, key)
		locks = append(locks, key.wire(d.locks[key]))
	}
	for _, result := range t.record(d, v, nil, locks).GetResults() {
		if result.GetLocksSet().GetConflict() != nil {
			t.lose(d, eggs.E("", eggs.Conflict, "a canceled request has given up a lock, and another client has it"))
			return
		}
	}
}

// sendReturn gives the delegation up, with all that was decided under it.
func (t *Table) sendReturn(d *directory) {
	r, v := d.reg, &wire.Register{Delegation: wire.Register_RETURN}
	var claims []*Claim
	for c := range d.claims {
		if c.Exclusive && c.held() && !c.recorded {
			claims, v.Reserve = append(claims, c), append(v.Reserve, &wire.ReservedName{Name: c.Name})
		}
	}
	for key, ranges := range d.locks {
		v.Locks = append(v.Locks, key.wire(ranges))
	}
	leases := d.takeDelegated(v)
	if !t.finishLeases(d, leases, t.record(d, v, claims, nil)) {
		d.forgetLeases()
	}
	r.delegation = nil
}

// answerRemoval names a file that is being written in the directory, or else unregisters.
func (t *Table) answerRemoval(d *directory) {
	r := d.reg
	defer func() { r.removal = false }()
	for c := range d.claims {
		if c.held() {
			t.beginReturn(d) // which reserves the exclusive names
			if !c.Exclusive {
				t.record(d, &wire.Register{Writing: []string{c.Name}}, []*Claim{c}, nil)
			}
			return
		}
	}
	// The fence keeps an eviction from passing for the end of locks in an empty directory.
	r.ending = true
	v := &wire.Unregister{Id: r.id, IfEmpty: d.ranges > 0 && !d.evicted || len(d.leases.open) > 0}
	err := t.unlocked(func() error {
		_, err := t.commit(d.id.Shard(), []*wire.RegistrationId{r.id}, []*wire.Verb{unregisterVerb(v)})
		return err
	})
	switch {
	case d.reg != r:
	case err == nil:
		if d.forget(); !d.evicted { // the files of the locks have no names
			clear(d.locks)
			d.ranges = 0
		}
	case eggs.KindOf(err) == eggs.NotEmpty:
		r.ending = false
	default:
		t.lose(d, err)
	}
}

// sendCreate registers for files that are not exclusive.
func (t *Table) sendCreate(d *directory) {
	_, err := t.register(d, &wire.Register{}, nil, nil)
	switch {
	case err == nil:
	case t.makesRoom(d, err):
		_ = t.unlocked(func() error { backoff.Sleep(t.ctx, maxPause); return nil })
	default:
		for c := range d.claims {
			if c.held() {
				c.fail(err)
			}
		}
	}
}

// makesRoom reports whether a shard has refused one more registration, and the client is about to end another.
func (t *Table) makesRoom(d *directory, err error) bool {
	if eggs.KindOf(err) != eggs.TooLarge || d.reg != nil {
		return false
	}
	for _, other := range t.dirs {
		if other.id.Shard() == d.id.Shard() && other.reg != nil && other.unused() {
			return true
		}
	}
	_, ending := t.ended[d.id.Shard()]
	return ending
}

// sendRequests asks for names, locks and write leases, and with them for the delegation.
func (t *Table) sendRequests(d *directory) {
	v := &wire.Register{}
	leases := d.takeLeases(v, true)
	newLeases, postpones := leases.asksForNew()
	asks := newLeases || len(d.wanted) > 0 || len(d.requests) > 0
	if asks && t.wantsDelegation(d, postpones) {
		v.Delegation, v.Postpones = wire.Register_WANT, postpones
	}
	var claims []*Claim
	for c := range d.wanted {
		if len(claims) == maxNames {
			break
		}
		claims = append(claims, c)
		v.Reserve = append(v.Reserve, &wire.ReservedName{Name: c.Name, FreeSince: int64(c.since)})
	}
	requests := slices.Clone(d.requests[:min(len(d.requests), maxLockVerbs)])
	locks := make([]*wire.NameLocks, len(requests))
	for i, q := range requests {
		locks[i] = q.wire(q.locks)
	}
	reply, err := t.register(d, v, claims, locks)
	switch {
	case reply != nil:
		d.pause, d.refusal = 0, nil
		registered := reply.Results[0].GetRegistered()
		d.reserved(claims, registered.GetTaken())
		d.locked(requests, reply.Results[1:])
		if v.Delegation == wire.Register_WANT {
			t.delegated(d, registered)
		}
	case err == nil:
	case eggs.KindOf(err) == eggs.Locked || t.makesRoom(d, err):
		t.backOff(d, err)
	case !asks && d.reg != nil && t.ctx.Err() == nil: // as in record
		t.lose(d, err)
	default:
		leases.failNew(err)
		for _, c := range claims {
			c.fail(err)
		}
		for _, q := range requests {
			d.answer(q, nil, err)
		}
	}
	if !t.finishLeases(d, leases, reply) && reply != nil {
		t.backOff(d, nil)
	}
}

// wantsDelegation reports whether to ask for the delegation, or for the right to postpone links under it.
func (t *Table) wantsDelegation(d *directory, postpones bool) bool {
	switch r := d.reg; {
	case !t.cfg.Delegate || d.evicted || d.size() >= maxDelegated/2:
		return false
	case r == nil:
		return true
	case r.delegation == nil:
		return t.cfg.Clock() >= r.askAfter
	default:
		return postpones && !r.delegation.postpones && !r.delegation.returning
	}
}

// reserved records the shard's answer about names.
func (d *directory) reserved(claims []*Claim, taken []string) {
	for _, c := range claims {
		switch {
		case !slices.Contains(taken, c.Name):
			delete(d.wanted, c)
			c.since = d.time
			c.record()
		case c.granted:
			c.fail(errNameLost)
		default:
			c.fail(eggs.Exist)
		}
	}
}

// locked records the shard's answer about locks. Those whose callers have left are undone.
func (d *directory) locked(requests []*lockRequest, results []*wire.Result) {
	for i, q := range requests {
		conflict := conflictOf(results[i].GetLocksSet())
		switch {
		case conflict != nil:
		case q.done:
			d.unsent[q.lockKey] = true
		default:
			d.setLocks(q.lockKey, q.locks)
		}
		d.answer(q, conflict, nil)
	}
}

// delegated records the answer to a request for the delegation.
func (t *Table) delegated(d *directory, answer *wire.Registered) {
	r, now := d.reg, t.cfg.Clock()
	switch {
	case !answer.GetDelegated():
		r.askAfter = now + idleTime // each request recalls the leases of others
	case r.delegation != nil:
		r.delegation.postpones = answer.Postpones
	default:
		r.delegation = &delegation{decided: now, postpones: answer.Postpones}
		if r.recalled {
			t.beginReturn(d)
		}
	}
	r.recalled = false
}

// backOff delays the requests for names and locks. Other steps go on.
func (t *Table) backOff(d *directory, refusal error) {
	d.paused, d.pause, d.refusal = true, min(max(2*d.pause, minPause), maxPause), refusal
	pause := d.pause
	t.cfg.RPC.Go(func() {
		if backoff.Sleep(t.ctx, pause) {
			t.mu.Lock()
			defer t.mu.Unlock()
			d.paused = false
			t.update(d)
		}
	})
}

func unregisterVerb(v *wire.Unregister) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Unregister{Unregister: v}}
}

// unregister ends a registration that the table no longer has, in the background. Those of one shard share a request.
// mu is held.
func (t *Table) unregister(id *wire.RegistrationId) {
	shard := eggs.InodeID(id.Dir).Shard()
	if _, running := t.ended[shard]; running || t.goSend(uint64(shard), func() { t.unregisterAll(shard) }) {
		t.ended[shard] = append(t.ended[shard], id)
	}
}

func (t *Table) unregisterAll(shard eggs.ShardID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.ended[shard]) > 0 {
		n := min(len(t.ended[shard]), maxNames)
		verbs := make([]*wire.Verb, n)
		for i, id := range t.ended[shard][:n] {
			verbs[i] = unregisterVerb(&wire.Unregister{Id: id})
		}
		t.ended[shard] = t.ended[shard][n:]
		if err := t.unlocked(func() error { _, err := t.commit(shard, nil, verbs); return err }); err != nil {
			t.cfg.Logger.Debug("registrations are left to their eviction", "shard", shard, "err", err)
		}
	}
	delete(t.ended, shard)
	t.checkDrained()
}
