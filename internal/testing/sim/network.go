package sim

import (
	"context"
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// delivery is what happens to a request on the network.
type delivery struct {
	outward, backward time.Duration // how long the request and its answer travel
	lost              bool          // the request never arrives
	repeatAfter       time.Duration // delay until a duplicate arrives; 0: none
	timeout           time.Duration // the sender times out after this long; 0: it gets the response
	refused           bool          // the connection is refused
}

// delivery returns what happens to a request, which depends on its name alone.
func (w *World) delivery(name uint64) (f delivery) {
	s := w.seed
	f.outward = s.between(30*time.Microsecond, 900*time.Microsecond, name, 1)
	f.backward = s.between(30*time.Microsecond, 900*time.Microsecond, name, 2)
	if !w.faultsOn() {
		return f
	}
	silence := s.between(time.Millisecond, 200*time.Millisecond, name, 4)
	switch n := s.of(name, 3) % w.faultPeriod; {
	case n < 4:
		f.lost, f.timeout = true, silence
	case n < 8: // the request arrives when nobody waits for it any more
		f.timeout = silence
		f.outward = silence + s.between(time.Millisecond, 3*time.Second, name, 5)
		if n == 7 {
			f.outward += s.between(0, time.Minute, name, 6)
		}
	case n < 14:
		f.repeatAfter = s.between(time.Microsecond, time.Second, name, 7)
	case n < 20:
		f.timeout = f.outward + silence + 200*time.Millisecond
	case n == 20:
		f.refused = true
	}
	return f
}

// steady marks the context of a sender whose network neither loses nor delays anything.
type steady struct{}

// deliver carries a request to do, and the response back, unless one of them is lost.
func deliver[T any](ctx context.Context, w *World, name uint64, do func() (T, error)) (T, error) {
	var none T
	// A caller that gives up at this instant sends nothing. The end of a context may reach a derived context through a
	// goroutine, so ctx.Err is reliable only after all goroutines have run.
	if !backoff.Sleep(ctx, time.Nanosecond) {
		return none, eggs.E("sim.Send", eggs.Canceled, "")
	}
	f := w.delivery(name)
	if ctx.Value(steady{}) != nil && f.timeout > 0 {
		f = delivery{outward: f.outward % time.Millisecond, backward: f.backward}
	}
	if f.refused {
		if !backoff.Sleep(ctx, f.outward+f.backward) {
			return none, indeterminate("the caller gave up")
		}
		return none, eggs.E("sim.Send", eggs.Unavailable, "the connection was refused")
	}
	type answer struct {
		it  T
		err error
	}
	answers := make(chan answer, 1)
	if !f.lost {
		time.AfterFunc(f.outward, func() {
			it, err := do()
			answers <- answer{it, err}
		})
	}
	if f.repeatAfter > 0 {
		time.AfterFunc(f.outward+f.repeatAfter, func() { _, _ = do() })
	}
	if f.timeout > 0 {
		backoff.Sleep(ctx, f.timeout)
		return none, indeterminate("the connection was lost")
	}
	select {
	case a := <-answers:
		if backoff.Sleep(ctx, f.backward) {
			return a.it, a.err
		}
	case <-ctx.Done():
	}
	return none, indeterminate("the caller gave up")
}

// message is a request to a group.
type message struct {
	from uint64
	to   eggs.GroupID
	body wire.Message
}

// serverTimeout is how long a server works on a request whose caller may have given up.
const serverTimeout = 20 * time.Second

// arrival is the key of a context's value that says when its request arrived. It tells a repeated request from the
// first one.
type arrival struct{}

// send carries a request to a group, and its response back. Its errors are those of wire.Conn.Call.
func (w *World) send(ctx context.Context, l message) (wire.Message, error) {
	if w.over() {
		return nil, eggs.E("sim.Send", eggs.Permission, "the run has ended")
	}
	// No sender sends the same request twice at one instant.
	name := w.seed.of(l.from, uint64(l.to), sumOf(l.body), uint64(w.now()))
	return deliver(ctx, w, name, func() (wire.Message, error) {
		began := w.now()
		ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), arrival{}, began), serverTimeout)
		defer cancel()
		r, err := w.group(l.to).receiver(w.seed.of(name, uint64(began)))
		var answer wire.Message
		if err == nil {
			answer, err = r.serve(ctx, w.confine(l))
		}
		if err != nil {
			answer = nil
		} else {
			w.checkRepeat(l, answer)
			w.noteExpiry(l.from, answer)
		}
		w.trace.add(name, event{
			at: began, took: w.now() - began, from: l.from, to: l.to.String(), what: l.body, answer: answer, err: err,
		})
		return answer, err
	})
}

// noteExpiry records that a client's session has expired, if the answer says so.
func (w *World) noteExpiry(client uint64, answer wire.Message) {
	if reply, ok := answer.(*wire.ShardReply); ok && eggs.Kind(reply.Error.GetKind()) == eggs.BadSession {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.expired[client] = true
	}
}

// receiver picks the replica that gets a request. It is the leader, mostly.
func (g *group) receiver(name uint64) (*replica, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	to := g.replicas[name%nodes]
	if g.leader != nil {
		to = g.leader.r
	}
	for i, r := range g.replicas {
		if r.leadership != nil && r.leadership != g.leader && g.w.seed.one(2, name, 1) ||
			g.w.faultsOn() && g.w.seed.one(100, name, 2, uint64(i)) {
			to = r
		}
	}
	if to.dead {
		return nil, eggs.E("sim.Send", eggs.Unavailable, "the node is down")
	}
	return to, nil
}

// serve does what a node does with a request.
func (r *replica) serve(ctx context.Context, what wire.Message) (wire.Message, error) {
	switch q := what.(type) {
	case *wire.ShardRequest:
		return r.shard.Do(ctx, q)
	case *wire.ShardQuery:
		return r.shard.Query(ctx, q)
	case *wire.Heartbeat:
		return raftshard.Heartbeat(ctx, q, func(id eggs.ShardID) *raftshard.Shard {
			if id.Group() != r.g.id {
				return nil
			}
			return r.shard
		}), nil
	case *wire.CdcRequest:
		return r.cdc.Do(ctx, q)
	case *wire.CdcQuery:
		return r.cdc.Query(ctx, q)
	}
	return nil, eggs.E("sim.Serve", eggs.Unsupported, fmt.Sprintf("%T", what))
}

// shardRouter sends a server's requests to the shards. from is the name of its node.
type shardRouter struct {
	w    *World
	from uint64
}

// Do implements cdc.Shards.
func (s shardRouter) Do(ctx context.Context, r *wire.ShardRequest) (*wire.ShardReply, error) {
	if r.Epoch != nil {
		return s.epochStep(ctx, r)
	}
	m, err := s.w.send(ctx, message{s.from, eggs.GroupID(r.Shard), r})
	reply, _ := m.(*wire.ShardReply)
	return reply, err
}

// Query is raftshard.Config.Peers.
func (s shardRouter) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	m, err := s.w.send(ctx, message{s.from, eggs.GroupID(q.Shard), q})
	answer, _ := m.(*wire.ShardAnswer)
	return answer, err
}
