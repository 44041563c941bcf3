package rpc

import (
	"context"
	"errors"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Backoff between attempts. A leader change takes about 100 ms, so the first pauses are short; the maximum bounds the
// delay after a long outage.
const (
	minBackoff   = 2 * time.Millisecond
	maxBackoff   = 200 * time.Millisecond
	maxRedirects = 4 // redirects in a row before the next attempt backs off
)

// maxTransfers is how many attempts of a call may extend its timeout by their progress. Otherwise a large request to a
// node that takes it and never answers would be repeated without end.
const maxTransfers = 3

// successorAfter is how long an attempt may make no progress before the election of another leader ends it. A former
// leader that works replies sooner, and can tell whether the request was applied.
const successorAfter = time.Second

// retrier chooses the node and the backoff for each attempt of one call.
type retrier struct {
	c         *Client
	group     eggs.GroupID
	changed   <-chan struct{} // closed when the map is newer than at the last attempt
	lastNode  eggs.NodeID     // the node that the last attempt asked
	routedBy  *Map            // the map at the last attempt
	next      eggs.NodeID     // the node that the next attempt asks; 0: the leader
	misses    int             // attempts that did not reach a leader
	redirects int
	pause     time.Duration
	waiting   Wait
	moved     *progress.Meter // of the last attempt
	transfers int             // failed attempts that made progress
}

// attempt sends one request to the node that the retrier chooses.
func (c *Client) attempt(call context.Context, r *retrier, m wire.Method, req wire.Message,
	reply func() wire.Message,
) (msg wire.Message, _ error) {
	ctx, cancel := c.attemptContext(r.observe(call))
	defer cancel()
	r.changed = c.cfg.Router.Changed()
	cluster := c.Map()
	r.routedBy = cluster
	node := r.next
	r.next = 0
	if node == 0 {
		node = c.Leader(cluster, r.group)
	}
	if node == 0 {
		node = c.whomToAsk(cluster, r.misses) // it redirects to the leader if it knows one
	}
	if node == 0 {
		return nil, eggs.E("client.Route", eggs.Unavailable, "no node of the cluster is known")
	}
	r.lastNode = node
	group, moved := r.group, r.moved
	watch := time.AfterFunc(successorAfter, func() {
		c.awaitSuccessor(ctx, group, node, cluster, moved)
		cancel()
	})
	defer watch.Stop()
	if c.cfg.OnAttempt != nil {
		if end := c.cfg.OnAttempt(call, req); end != nil {
			defer func() { end(msg) }()
		}
	}
	return c.callNode(ctx, node, m, req, reply)
}

// awaitSuccessor returns when an attempt at node has ended, or is stuck while another node has been elected since the
// map routedBy. A former leader can't reply while the request hangs in a read of its stalled disk.
func (c *Client) awaitSuccessor(ctx context.Context, g eggs.GroupID, node eggs.NodeID, routedBy *Map,
	moved *progress.Meter,
) {
	_, routedIn := routedBy.leader(g)
	for {
		leader, term := c.Map().leader(g)
		if term > routedIn && leader != 0 && leader != node && moved.Idle() >= successorAfter {
			return
		}
		if !backoff.Sleep(ctx, maxBackoff) {
			return
		}
	}
}

// observe returns the context of the next attempt.
func (r *retrier) observe(ctx context.Context) context.Context {
	if r.moved != nil && r.moved.Idle() < NoTimeout {
		r.transfers++
	}
	if r.transfers >= maxTransfers {
		ctx = progress.Isolate(ctx)
	}
	r.moved = new(progress.Meter)
	return r.moved.Observe(ctx)
}

// whomToAsk returns a node that may know a leader which the map lacks. A node's own client asks that node, which hears
// of every new leader. Otherwise all nodes would connect to the same other one, and stay connected.
func (c *Client) whomToAsk(m *Map, n int) eggs.NodeID {
	if c.cfg.Self != 0 && c.cfg.Local != nil {
		return c.cfg.Self
	}
	return m.anyNode(n)
}

// CallNode sends one request to one node, without retries, and fails after 5 s without progress. It returns the message
// that reply creates, or a read-only message if the node is Config.Self. Error kinds are those of wire.Conn.Call.
func (c *Client) CallNode(ctx context.Context, node eggs.NodeID, m wire.Method, req wire.Message,
	reply func() wire.Message,
) (wire.Message, error) {
	ctx, cancel := c.attemptContext(ctx)
	defer cancel()
	return c.callNode(ctx, node, m, req, reply)
}

func (c *Client) attemptContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return progress.WithTimeout(ctx, min(attemptTimeout, c.cfg.Timeout))
}

// callNode is CallNode without its timeout.
func (c *Client) callNode(ctx context.Context, node eggs.NodeID, m wire.Method, req wire.Message,
	reply func() wire.Message,
) (wire.Message, error) {
	if node == c.cfg.Self && c.cfg.Local != nil {
		msg, err := c.cfg.Local(ctx, m, req)
		if err != nil && eggs.KindOf(err) == eggs.Other && ctx.Err() != nil {
			err = &eggs.Error{Kind: eggs.Indeterminate, Err: err}
		}
		return msg, err
	}
	for redialed := false; ; redialed = true {
		conn, err := c.Conn(ctx, node)
		if err != nil {
			if eggs.KindOf(err) == eggs.WrongCluster { // the address now belongs to another node
				err = &eggs.Error{Kind: eggs.Unavailable, Err: err}
			}
			return nil, err
		}
		resp := reply()
		if err = conn.Call(ctx, m, req, resp); err == nil {
			return resp, nil
		}
		if redialed || !conn.Evicted() || eggs.KindOf(err) != eggs.Unavailable {
			return nil, err
		}
	}
}

// wait returns nil when the next attempt may begin, or an error when ctx is done.
func (r *retrier) wait(ctx context.Context, err error) error {
	r.c.retries.Add(1)
	r.c.Retrying(&r.waiting, err)
	var e *eggs.Error
	if eggs.KindOf(err) == eggs.NotLeader && errors.As(err, &e) {
		if e = findRedirect(err); e != nil && e.Node != r.lastNode && r.redirects < maxRedirects {
			r.redirects++
			r.c.redirect(r.group, e.Node, r.routedBy)
			return ctx.Err()
		}
	}
	r.redirects = 0
	r.misses++
	if r.misses%2 == 0 { // the map may be stale, and another node may know the leader
		r.next = r.c.whomToAsk(r.c.Map(), r.misses/2)
	}
	if r.misses%8 == 0 {
		r.c.cfg.Invalidate()
	}
	r.pause = min(max(2*r.pause, minBackoff), maxBackoff)
	t := time.NewTimer(r.pause/2 + time.Duration(r.c.cfg.Random()%uint64(r.pause)))
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-r.c.ctx.Done():
		return r.c.ctx.Err()
	case <-t.C:
	case <-r.changed:
	}
	return nil
}

// findRedirect returns the error in err's chain that names a leader, or nil.
func findRedirect(err error) *eggs.Error {
	for err != nil {
		if e, ok := err.(*eggs.Error); ok && e.Kind == eggs.NotLeader && e.Node != 0 {
			return e
		}
		err = errors.Unwrap(err)
	}
	return nil
}

// Retryable reports whether another attempt may succeed after an error of kind k: the request was not applied, or its
// outcome is unknown.
func Retryable(k eggs.Kind) bool {
	switch k {
	case eggs.NotLeader, eggs.Unavailable, eggs.Busy, eggs.Canceled, eggs.Indeterminate,
		eggs.Timeout:
		return true
	}
	return false
}

// TimeoutError returns the error of a call whose context is done. sent says that the request may have been applied;
// last is the error of the last attempt, or nil.
func TimeoutError(ctx context.Context, sent bool, last error) error {
	e := &eggs.Error{Kind: eggs.Timeout, Err: last}
	switch {
	case sent:
		e.Kind = eggs.Indeterminate
	case errors.Is(ctx.Err(), context.Canceled):
		e.Kind = eggs.Canceled
	}
	if last == nil {
		e.Err = ctx.Err()
	}
	return e
}

// rejection returns the error of a call whose last attempt failed for good without a reply of the group, as when the
// key was revoked. That says nothing about earlier attempts. sent says that one of them may have been applied.
func rejection(sent bool, err error) error {
	if sent {
		return &eggs.Error{Kind: eggs.Indeterminate, Err: err}
	}
	return err
}

// Query sends a request that is safe to repeat until a leader replies or Config.Timeout expires. Most requests succeed
// at once, so the deadline is set only before a second attempt.
func (c *Client) Query(ctx context.Context, g eggs.GroupID, m wire.Method, req wire.Message,
	reply func() wire.Message, refusal func(wire.Message) *wire.Error,
) (wire.Message, error) {
	begin, limited := time.Now(), false
	r := retrier{c: c, group: g}
	defer r.waiting.End()
	for {
		msg, err := c.attempt(ctx, &r, m, req, reply)
		if err == nil {
			if err = refusal(msg).AsError(); err == nil {
				return msg, nil
			}
		}
		if !Retryable(eggs.KindOf(err)) {
			return msg, err
		}
		if !limited {
			limited = true
			var cancel context.CancelFunc
			ctx, cancel = progress.WithTimeout(ctx, c.cfg.Timeout-min(time.Since(begin), r.moved.Idle()))
			defer cancel()
		}
		if r.wait(ctx, err) != nil {
			return nil, TimeoutError(ctx, false, err)
		}
	}
}

// Change is a request that a group applies exactly once.
type Change struct {
	Group   eggs.GroupID
	Method  wire.Method
	Session *Session // nil: the group's current session

	// WriteBehind marks a change that was already acknowledged to the application. It is retried without a timeout, and
	// in a new session if the current one expires.
	WriteBehind bool

	Build   func(session, sequence, lowest uint64) wire.Message // returns the request
	Reply   func() wire.Message                                 // allocates the reply of each attempt
	Refusal func(wire.Message) *wire.Error                      // extracts the error from a reply
}

// Do sends a change until its outcome is known or Config.Timeout expires. If the group refuses it, Do returns both the
// reply and the error.
func (c *Client) Do(ctx context.Context, ch *Change) (wire.Message, error) {
	if !ch.WriteBehind {
		var cancel context.CancelFunc
		ctx, cancel = progress.WithTimeout(ctx, c.cfg.Timeout)
		defer cancel()
	}
	r := retrier{c: c, group: ch.Group}
	defer r.waiting.End()
	for {
		s := ch.Session
		if s == nil {
			var err error
			if s, err = c.Session(ctx, ch.Group); err != nil {
				return nil, err
			}
		}
		sequence, lowest, ok := s.begin()
		if !ok {
			if ch.Session != nil {
				return nil, eggs.E("client.Change", eggs.BadSession, "the session is over")
			}
			continue
		}
		msg, again, err := c.deliver(ctx, &r, ch, s, sequence, lowest)
		s.end(sequence)
		if !again {
			return msg, err
		}
		if r.wait(ctx, err) != nil {
			return nil, TimeoutError(ctx, false, err)
		}
	}
}

// deliver sends a change under one sequence number until it gets a reply. again means that the change was certainly not
// applied and may be sent under a new number.
func (c *Client) deliver(ctx context.Context, r *retrier, ch *Change, s *Session,
	sequence, lowest uint64,
) (msg wire.Message, again bool, err error) {
	req := ch.Build(s.id, sequence, lowest)
	sent := false // an attempt may have reached the group
	for {
		msg, err = c.attempt(ctx, r, ch.Method, req, ch.Reply)
		answered := err == nil
		if answered {
			if err = ch.Refusal(msg).AsError(); err == nil {
				s.touch()
				return msg, false, nil
			}
		}
		kind := eggs.KindOf(err)
		switch {
		case kind == eggs.BadSession:
			s.dead.Store(true)
			if sent && (!ch.WriteBehind || ch.Session != nil) { // write-behind checks the outcome with a look-up
				return nil, false, &eggs.Error{Kind: eggs.Indeterminate, Err: err}
			}
			return nil, ch.Session == nil, err
		case kind == eggs.Locked:
			return msg, true, err
		case answered && kind != eggs.Indeterminate && Retryable(kind) && !sent:
			return msg, true, err // a recorded refusal would be replayed forever
		case answered && (kind == eggs.Indeterminate || !Retryable(kind)):
			s.touch()
			return msg, false, err
		case !Retryable(kind):
			return nil, false, rejection(sent, err)
		}
		sent = sent || kind == eggs.Indeterminate
		if r.wait(ctx, err) != nil {
			return nil, false, TimeoutError(ctx, sent, err)
		}
	}
}

// CallIdempotent sends a change that is safe to repeat until a leader replies or ctx is done. It does not inspect the
// reply. The error has Kind Indeterminate if the change may have been applied.
func (c *Client) CallIdempotent(ctx context.Context, g eggs.GroupID, m wire.Method, req wire.Message,
	reply func() wire.Message,
) (wire.Message, error) {
	r := retrier{c: c, group: g}
	defer r.waiting.End()
	maybeApplied := false
	for {
		msg, err := c.attempt(ctx, &r, m, req, reply)
		if err == nil {
			return msg, nil
		}
		kind := eggs.KindOf(err)
		if !Retryable(kind) {
			return nil, rejection(maybeApplied, err)
		}
		maybeApplied = maybeApplied || kind == eggs.Indeterminate
		if r.wait(ctx, err) != nil {
			return nil, TimeoutError(ctx, maybeApplied, err)
		}
	}
}

// WithLeader calls f with the leader of a group, or with 0 if none is known, and again after each retryable error. It
// starts no attempt after Config.Timeout, but does not limit how long f runs.
func (c *Client) WithLeader(ctx context.Context, g eggs.GroupID, f func(leader eggs.NodeID) error) error {
	r := retrier{c: c, group: g}
	defer r.waiting.End()
	for end := time.Now().Add(c.cfg.Timeout); ; {
		r.changed = c.cfg.Router.Changed()
		r.routedBy = c.Map()
		r.lastNode = c.Leader(r.routedBy, g)
		err := f(r.lastNode)
		if err == nil || !Retryable(eggs.KindOf(err)) || time.Now().After(end) || r.wait(ctx, err) != nil {
			return err
		}
	}
}
