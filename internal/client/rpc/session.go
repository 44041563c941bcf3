package rpc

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
	// sessionIdle is less than the hour, in the group's time, after which a group expires an idle session.
	sessionIdle = 30 * time.Minute
	// sessionWindow is the number of outstanding sequence numbers at which a new session takes over. A group keeps at
	// most 4096 replies per session, and one request that waits for a failover must not block the others.
	sessionWindow = 2048
)

// groupSession holds the session that new changes of one group use.
type groupSession struct {
	cur     atomic.Pointer[Session]
	opening chan struct{} // holds a token while a session is being opened
}

// Session is a session with one group. It tracks the sequence numbers in use.
type Session struct {
	Group eggs.GroupID
	State any // belongs to the user of the package; see Config.NewSessionState

	id   uint64
	dead atomic.Bool // the group has expired the session

	mu     sync.Mutex
	next   uint64              // sequence of the next change
	lowest uint64              // none below it is open
	open   map[uint64]struct{} // begun and not ended
	used   time.Time           // time of the last reply
}

func newSession(g eggs.GroupID, id uint64) *Session {
	return &Session{
		Group: g, id: id, next: 1, lowest: 1, open: make(map[uint64]struct{}),
		used: time.Now(),
	}
}

// begin allocates a sequence number. ok is false if the session is dead or its window is full.
func (s *Session) begin() (sequence, lowest uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Dead() || s.next-s.lowest >= 2*sessionWindow {
		return 0, 0, false
	}
	sequence = s.next
	s.next++
	s.open[sequence] = struct{}{}
	return sequence, s.lowest, true
}

// end releases a sequence number: its reply will not be requested again.
func (s *Session) end(sequence uint64) {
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

func (s *Session) touch() {
	s.mu.Lock()
	s.used = time.Now()
	s.mu.Unlock()
}

// Dead reports whether the group has expired the session.
func (s *Session) Dead() bool { return s.dead.Load() }

// usable reports whether new changes may begin in the session.
func (s *Session) usable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.Dead() && s.next-s.lowest < sessionWindow && time.Since(s.used) < sessionIdle
}

// Session returns the current session of a group, and opens one if necessary.
func (c *Client) Session(ctx context.Context, g eggs.GroupID) (*Session, error) {
	slot := &c.sessions[g]
	if s := slot.cur.Load(); s != nil && s.usable() {
		return s, nil
	}
	select {
	case slot.opening <- struct{}{}:
	case <-ctx.Done():
		return nil, TimeoutError(ctx, false, nil)
	}
	defer func() { <-slot.opening }()
	if s := slot.cur.Load(); s != nil && s.usable() {
		return s, nil
	}
	id, err := c.openSession(ctx, g)
	if err != nil {
		return nil, &eggs.Error{Op: "client.OpenSession", Name: g.String(), Err: err}
	}
	s := newSession(g, id)
	s.State = c.cfg.NewSessionState()
	slot.cur.Store(s)
	return s, nil
}

// HasSession reports whether Session would return without sending a request.
func (c *Client) HasSession(g eggs.GroupID) bool {
	s := c.sessions[g].cur.Load()
	return s != nil && s.usable()
}

// RetireSession makes later changes of a group use a new session. It is for tests.
func (c *Client) RetireSession(g eggs.GroupID) { c.sessions[g].cur.Store(nil) }

// openSession opens a session. The request is safe to repeat, since an unused session is harmless.
func (c *Client) openSession(ctx context.Context, g eggs.GroupID) (uint64, error) {
	open := &wire.OpenSession{Client: c.id}
	if g == eggs.CDCGroup {
		req := &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: open}}
		msg, err := c.Query(ctx, g, wire.MethodCdc, req, func() wire.Message { return &wire.CdcReply{} },
			func(m wire.Message) *wire.Error { return m.(*wire.CdcReply).Error })
		if err != nil {
			return 0, err
		}
		return msg.(*wire.CdcReply).Session, nil
	}
	req := &wire.ShardRequest{
		Shard: uint32(g),
		Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{OpenSession: open}}},
	}
	msg, err := c.Query(ctx, g, wire.MethodShard, req, func() wire.Message { return &wire.ShardReply{} },
		func(m wire.Message) *wire.Error { return m.(*wire.ShardReply).Error })
	if err != nil {
		return 0, err
	}
	results := msg.(*wire.ShardReply).Results
	if len(results) == 0 || results[0].GetSessionOpened() == nil {
		return 0, eggs.E("client.Shard", eggs.Corrupt, "the reply has no session id")
	}
	return results[0].GetSessionOpened().Session, nil
}
