package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Limits of sessions.
const (
	// sessionIdle is less than the hour, in the group's time, after which a group forgets an idle session.
	sessionIdle = 30 * time.Minute
	// sessionWindow is the number of open answers at which a new session takes over. A group keeps at most 4096 answers
	// of a session, and one request that waits for a failover must not stop the others.
	sessionWindow = 2048
	// leaseMin is how many ids are leased at first. The number doubles, up to leaseMax, while they are used up within
	// leaseSoon.
	leaseMin  = 64
	leaseMax  = 256
	leaseSoon = 10 * time.Second
)

// groupSession holds the session that new changes of one group use.
type groupSession struct {
	cur       atomic.Pointer[session]
	opening   chan struct{} // holds a token while a session is being opened
	preparing atomic.Bool   // one Prepare at a time
}

// session is one session of a group, with the sequence numbers in use and the file ids that are leased in it.
type session struct {
	group eggs.GroupID
	id    uint64

	mu     sync.Mutex
	next   uint64              // sequence of the next change
	lowest uint64              // none below it is open
	open   map[uint64]struct{} // begun and not ended
	used   time.Time           // when an answer last came
	dead   bool

	ids     []eggs.InodeID // leased and unused
	batch   int            // size of the next lease
	leased  time.Time      // when the last lease came
	leasing chan struct{}  // closed when the lease under way has ended
	leaseEr error          // of the last lease
}

func newSession(g eggs.GroupID, id uint64) *session {
	return &session{
		group: g, id: id, next: 1, lowest: 1, open: make(map[uint64]struct{}),
		used: time.Now(), batch: leaseMin,
	}
}

// begin takes a sequence number. ok is false when the session can take no more.
func (s *session) begin() (sequence, lowest uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead || s.next-s.lowest >= 2*sessionWindow {
		return 0, 0, false
	}
	sequence = s.next
	s.next++
	s.open[sequence] = struct{}{}
	return sequence, s.lowest, true
}

// end says that nobody will ask for that answer again.
func (s *session) end(sequence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, sequence)
	for s.lowest < s.next {
		if _, is := s.open[s.lowest]; is {
			break
		}
		s.lowest++
	}
}

func (s *session) answered() {
	s.mu.Lock()
	s.used = time.Now()
	s.mu.Unlock()
}

func (s *session) markDead() {
	s.mu.Lock()
	s.dead = true
	s.ids = nil
	s.mu.Unlock()
}

func (s *session) isDead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dead
}

// fresh reports whether new changes may begin in the session.
func (s *session) fresh() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.dead && s.next-s.lowest < sessionWindow && time.Since(s.used) < sessionIdle
}

// session returns the current session of a group, and opens one when there is none.
func (c *Client) session(ctx context.Context, g eggs.GroupID) (*session, error) {
	sl := &c.sessions[g]
	if s := sl.cur.Load(); s != nil && s.fresh() {
		return s, nil
	}
	select {
	case sl.opening <- struct{}{}:
	case <-ctx.Done():
		return nil, timeoutError(ctx, false, nil)
	}
	defer func() { <-sl.opening }()
	if s := sl.cur.Load(); s != nil && s.fresh() {
		return s, nil
	}
	id, err := c.openSession(ctx, g)
	if err != nil {
		return nil, &eggs.Error{Op: "client.OpenSession", Name: g.String(), Err: err}
	}
	s := newSession(g, id)
	sl.cur.Store(s)
	return s, nil
}

// openSession asks for a session. It may be repeated, since one session more does no harm.
func (c *Client) openSession(ctx context.Context, g eggs.GroupID) (uint64, error) {
	open := &wire.OpenSession{Client: c.id}
	if g == eggs.CDCGroup {
		req := &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: open}}
		msg, err := c.ask(ctx, g, wire.MethodCdc, req, newCdcReply, cdcRefusal)
		if err != nil {
			return 0, err
		}
		return msg.(*wire.CdcReply).Session, nil
	}
	req := &wire.ShardRequest{
		Shard: uint32(g),
		Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{OpenSession: open}}},
	}
	msg, err := c.ask(ctx, g, wire.MethodShard, req, newShardReply, shardRefusal)
	if err != nil {
		return 0, err
	}
	r, err := resultOf[*wire.Result_SessionOpened](msg.(*wire.ShardReply), 0)
	if err != nil {
		return 0, err
	}
	return r.SessionOpened.Session, nil
}

// Prepare fetches in the background what the first file in dir will need, so that making it costs one request. Create
// meets again what fails here.
func (c *Client) Prepare(dir eggs.InodeID) {
	if !dir.IsDir() {
		return
	}
	sl := &c.sessions[dir.Shard().Group()]
	if s := sl.cur.Load(); s != nil && s.fresh() || !sl.preparing.CompareAndSwap(false, true) {
		return
	}
	if !c.spawn(func() {
		defer sl.preparing.Store(false)
		ctx, cancel := c.limit(c.ctx)
		defer cancel()
		s, err := c.session(ctx, dir.Shard().Group())
		var id eggs.InodeID
		if err == nil {
			id, err = c.takeID(ctx, s)
		}
		if err != nil {
			c.log.Debug("not prepared", "dir", dir, "err", err)
			return
		}
		s.returnID(id)
	}) {
		sl.preparing.Store(false)
	}
}
