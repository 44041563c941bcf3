package registration

import (
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// tickEvery is how often the table looks for idle registrations and due heartbeats. What ends within one tick
	// shares a request.
	tickEvery = 250 * time.Millisecond
	// streamRetry is how long after its failure a stream of recalls is opened again. Heartbeats repeat the recalls.
	streamRetry = time.Second
)

// tickLoop runs while the table has entries.
func (t *Table) tickLoop() {
	for backoff.Sleep(t.ctx, tickEvery) && t.tick() {
	}
}

// tick follows new leaders, ends idle registrations and delegations, and sends the heartbeats that are due.
func (t *Table) tick() (again bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Clock()
	var registered, due [eggs.Shards]bool
	for _, d := range t.dirs {
		r := d.reg
		if r != nil { // also while a request or a heartbeat waits for a failover
			t.watch(d.id.Shard())
		}
		if len(d.leases.ended) > 0 {
			d.leases.due = true
			t.update(d)
		}
		switch {
		case r == nil || !r.live:
			continue
		case d.unused() && !d.sending && now-d.used >= idleTime:
			t.retire(d)
			t.update(d)
			continue
		case r.delegation == nil:
		case d.unused() && now-r.delegation.decided < 2*idleTime: // its end will probably do
		case now-r.delegation.decided >= idleTime:
			t.beginReturn(d)
		}
		shard := d.id.Shard()
		registered[shard], due[shard] = true, due[shard] || now-r.confirmed >= wire.HeartbeatInterval
	}
	byNode, cluster := map[eggs.NodeID][]uint32{}, t.cfg.RPC.Map()
	for shard := range uint32(eggs.Shards) {
		if registered[shard] && !t.beating[shard] {
			node := t.cfg.RPC.Leader(cluster, eggs.GroupID(shard))
			byNode[node] = append(byNode[node], shard)
		}
	}
	for node, shards := range byNode {
		if slices.ContainsFunc(shards, func(shard uint32) bool { return due[shard] }) {
			t.beginHeartbeat(node, shards)
		}
	}
	t.ticking = len(t.dirs) > 0
	return t.ticking
}

// heartbeat is one in flight.
type heartbeat struct {
	sent time.Duration
	live map[*registration]*directory // when it was sent; only these can be missed in the reply
}

// beginHeartbeat sends one heartbeat to the node that seems to lead the shards. For each that it does not lead, another
// one searches for the leader. mu is held.
func (t *Table) beginHeartbeat(node eggs.NodeID, shards []uint32) {
	h := heartbeat{sent: t.cfg.Clock(), live: map[*registration]*directory{}}
	for _, shard := range shards {
		t.beating[shard] = true
	}
	for _, d := range t.dirs {
		if d.reg != nil && d.reg.live && slices.Contains(shards, uint32(d.id.Shard())) {
			h.live[d.reg] = d
		}
	}
	t.cfg.RPC.Go(func() {
		var reply *wire.HeartbeatReply
		if node != 0 {
			msg, _ := t.cfg.RPC.CallNode(t.ctx, node, wire.MethodHeartbeat, t.heartbeatOf(shards...), newHeartbeatReply)
			reply, _ = msg.(*wire.HeartbeatReply)
		}
		var answered []uint32
		for _, shard := range shards {
			if slices.Contains(reply.GetShards(), shard) {
				answered = append(answered, shard)
			} else {
				t.cfg.RPC.Go(func() { t.confirm(h, t.heartbeatLeader(shard), []uint32{shard}) })
			}
		}
		t.confirm(h, reply, answered)
	})
}

func newHeartbeatReply() wire.Message { return &wire.HeartbeatReply{} }

func (t *Table) heartbeatOf(shards ...uint32) *wire.Heartbeat {
	return &wire.Heartbeat{Client: uint64(t.cfg.ID), Shards: shards}
}

// heartbeatLeader sends a heartbeat to the leader of a shard, wherever that is. It returns nil if none answers.
func (t *Table) heartbeatLeader(shard uint32) *wire.HeartbeatReply {
	ctx, cancel := progress.WithTimeout(t.ctx, wire.HeartbeatInterval)
	defer cancel()
	msg, err := t.cfg.RPC.Query(ctx, eggs.GroupID(shard), wire.MethodHeartbeat, t.heartbeatOf(shard), newHeartbeatReply,
		func(m wire.Message) *wire.Error {
			if len(m.(*wire.HeartbeatReply).Shards) == 0 {
				return &wire.Error{Kind: uint32(eggs.NotLeader)}
			}
			return nil
		})
	if err != nil {
		t.cfg.Logger.Debug("a heartbeat is not answered", "shard", shard, "err", err)
		return nil
	}
	return msg.(*wire.HeartbeatReply)
}

// confirm ends the heartbeat of some shards. reply may be nil.
func (t *Table) confirm(h heartbeat, reply *wire.HeartbeatReply, shards []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, shard := range shards {
		t.beating[shard] = false
	}
	listed := map[uint64]*wire.RegistrationState{}
	for _, s := range reply.GetRegistrations() {
		listed[s.Number] = s
		t.notice(s)
	}
	for r, d := range h.live {
		switch s := listed[r.id.Number]; {
		case d.reg != r || r.ending || !slices.Contains(reply.GetShards(), uint32(d.id.Shard())):
		case s == nil || s.Evicting:
			t.lose(d, eggs.E("", eggs.Evicted, "the shard no longer has the registration"))
		case s.Recall == wire.RecallReason_RECALL_NONE:
			r.confirmed = max(r.confirmed, h.sent)
			t.update(d)
		}
	}
}

// notice acts on what a shard says about a registration: it answers a recall, and ends one that the table does not
// have. mu is held.
func (t *Table) notice(s *wire.RegistrationState) {
	if m := t.mkdirs[s.Number]; m != nil {
		m.recall = max(m.recall, s.Recall)
		return
	}
	d := t.dirs[eggs.InodeID(s.Dir)]
	if d == nil || d.reg == nil || d.reg.id.Number != s.Number {
		t.unregister(&wire.RegistrationId{Dir: s.Dir, Client: uint64(t.cfg.ID), Number: s.Number})
		return
	}
	if s.WriteRecall != nil {
		t.noticeLease(d, s.WriteRecall)
	}
	t.recall(d, s.Recall)
}

// recall starts the answer to a recall. mu is held.
func (t *Table) recall(d *directory, why wire.RecallReason) {
	switch r := d.reg; {
	case why == wire.RecallReason_RECALL_REMOVAL:
		r.removal = true
		t.update(d)
	case why != wire.RecallReason_RECALL_DELEGATION:
	case r.delegation != nil:
		r.askAfter = t.cfg.Clock() + idleTime
		t.beginReturn(d)
	default:
		r.recalled = d.sending
	}
}

// watch opens the stream of recalls at a shard's leader, unless it is open or has just failed. mu is held.
func (t *Table) watch(shard eggs.ShardID) {
	node := t.cfg.RPC.Leader(t.cfg.RPC.Map(), shard.Group())
	if node == 0 || t.streams[node] {
		return
	}
	t.streams[node] = t.cfg.RPC.Go(func() {
		conn, err := t.cfg.RPC.Conn(t.ctx, node)
		if err == nil {
			err = conn.Stream(t.ctx, wire.MethodWatchRecalls, &wire.WatchRecalls{Holder: uint64(t.cfg.ID)}, t.receive)
		}
		t.cfg.Logger.Debug("no recalls of registrations from this node", "node", node, "err", err)
		backoff.Sleep(t.ctx, streamRetry)
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.streams, node)
	})
}

func (t *Table) receive(frame []byte) error {
	r := &wire.Recall{}
	if err := r.UnmarshalVT(frame); err != nil {
		return &eggs.Error{Op: "client.WatchRecalls", Kind: eggs.Corrupt, Err: err}
	}
	if r.Registration != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.notice(r.Registration)
	}
	return nil
}
