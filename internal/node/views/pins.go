package views

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

const (
	// maxPins is how many requests may have states pinned here as the leader's, and how many as a follower's. While one
	// has, the store keeps what is overwritten: at most one more copy of itself for each.
	maxPins = 8
	// maxPinAge ends a pin whose caller hangs. The backup of 2 billion files takes a quarter of it.
	maxPinAge = 48 * time.Hour
	// shortPinAge does so while the data directory is short of space. A small cluster's backup is done by then.
	shortPinAge = 10 * time.Minute
	// followerWait is how long a follower waits for the entry that it is to pin: it learns of the commit within
	// Timers.Commit, or from the next leader. followerGrace is how long that may delay the first answer.
	followerWait  = time.Minute
	followerGrace = 5 * time.Millisecond
)

// pinnedViews are states of groups that this node keeps for callers who read all groups as of one moment.
type pinnedViews struct {
	mu   sync.Mutex
	pins map[uint64]*viewPin
}

// viewPin has the views of one request. They are closed when it has ended and nobody uses them any more.
type viewPin struct {
	id       uint64
	ctx      context.Context // ends with the pin
	follower bool
	views    map[eggs.GroupID]statestore.View // guarded by pinnedViews.mu
	users    sync.WaitGroup                   // goroutines that take or read views
}

// takenView reports the attempt to pin one group.
type takenView struct {
	group  uint32
	index  uint64
	time   eggs.Time // of a shard
	ok     bool
	behind bool // the replica did not have the entry when it was asked
}

func (t takenView) addTo(held *wire.Held) *wire.Held {
	held.Groups = append(held.Groups, t.group)
	held.Indexes = append(held.Indexes, t.index)
	held.Times = append(held.Times, int64(t.time))
	return held
}

// Hold keeps the state of groups until the caller ends the stream; see wire.HoldViews.
func (s *Server) Hold(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
	q := &wire.HoldViews{}
	if err := q.UnmarshalVT(body); err != nil {
		return &eggs.Error{Op: "node.HoldViews", Kind: eggs.Invalid, Err: err}
	}
	if len(q.Indexes) > 0 && len(q.Indexes) != len(q.Groups) {
		return eggs.E("node.HoldViews", eggs.Invalid, "an index for each group, or none")
	}
	id := 1 + rand.Uint64N(math.MaxUint64) // 0 stands for no pin
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	pin := &viewPin{id: id, ctx: ctx, follower: len(q.Indexes) > 0, views: map[eggs.GroupID]statestore.View{}}
	if err := s.pins.add(pin); err != nil {
		return err
	}
	defer s.pins.release(pin, cancel)
	taken := make(chan takenView, eggs.Groups)
	if err := send(pin.firstAnswer(taken, s.takeViews(pin, q, taken))); err != nil {
		return err
	}
	began, tick := time.Now(), time.NewTicker(time.Minute)
	defer tick.Stop()
	var err error
	for err == nil {
		select {
		case t := <-taken:
			if t.ok {
				err = send(t.addTo(&wire.Held{Cut: id}))
			}
		case <-tick.C:
			err = pinExpired(time.Since(began), s.cfg.ShortOfSpace())
		case <-ctx.Done():
			return nil
		}
	}
	return err
}

// pinExpired fails if a pin has held its space for too long.
func pinExpired(age time.Duration, short bool) error {
	switch {
	case age >= maxPinAge:
		return eggs.E("node.HoldViews", eggs.Stale, "a snapshot is kept for at most "+maxPinAge.String())
	case age >= shortPinAge && short:
		return eggs.E("node.HoldViews", eggs.Stale,
			"the node has dropped the snapshot: its data directory is nearly full")
	}
	return nil
}

// expectedViews counts the attempts that takeViews has begun: all, and those that need not wait for an entry.
type expectedViews struct{ all, prompt int }

// takeViews starts to pin each of the groups that has a replica here, and reports each attempt to taken.
func (s *Server) takeViews(pin *viewPin, q *wire.HoldViews, taken chan<- takenView) (expected expectedViews) {
	take := func(i int, g *raftgroup.Group) (statestore.View, error) {
		if pin.follower {
			ctx, cancel := context.WithTimeout(pin.ctx, followerWait)
			defer cancel()
			return g.ViewAt(ctx, q.Indexes[i])
		}
		if q.Groups[i] < eggs.Shards && !q.Flushed {
			if err := s.cfg.Replicas.FlushHolders(pin.ctx, q.Groups[i]); err != nil {
				return nil, err
			}
		}
		return g.Read(pin.ctx)
	}
	var seen [eggs.Groups]bool
	for i, id := range q.Groups {
		if id >= eggs.Groups || seen[id] {
			continue
		}
		seen[id] = true
		g := s.cfg.Replicas.Group(eggs.GroupID(id))
		if g == nil {
			continue
		}
		t := takenView{group: id, behind: pin.follower && g.AppliedIndex() < q.Indexes[i]}
		if expected.all++; !t.behind {
			expected.prompt++
		}
		pin.users.Go(func() {
			if v, err := take(i, g); err == nil {
				t.index, t.ok = statestore.IndexOf(v), true
				if id < eggs.Shards {
					t.time = raftshard.TimeOf(v)
				}
				s.pins.mu.Lock()
				pin.views[eggs.GroupID(id)] = v
				s.pins.mu.Unlock()
			}
			taken <- t
		})
	}
	return expected
}

// firstAnswer waits for the prompt attempts, and a moment for the others.
func (p *viewPin) firstAnswer(taken <-chan takenView, expected expectedViews) *wire.Held {
	answer := &wire.Held{Cut: p.id}
	var grace <-chan time.Time
	for ; expected.all > 0; expected.all-- {
		if expected.prompt == 0 && grace == nil {
			grace = time.After(followerGrace)
		}
		select {
		case t := <-taken:
			if t.ok {
				t.addTo(answer)
			}
			if !t.behind {
				expected.prompt--
			}
		case <-grace:
			return answer
		}
	}
	return answer
}

func (s *pinnedViews) add(pin *viewPin) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := 0
	for _, p := range s.pins {
		if p.follower == pin.follower {
			others++
		}
	}
	if others >= maxPins {
		return eggs.E("node.HoldViews", eggs.Busy, fmt.Sprintf("%d others read all groups here", maxPins))
	}
	if s.pins == nil {
		s.pins = map[uint64]*viewPin{}
	}
	s.pins[pin.id] = pin
	return nil
}

// release ends a pin with cancel, waits for its users, and closes its views.
func (s *pinnedViews) release(pin *viewPin, cancel context.CancelFunc) {
	s.mu.Lock()
	delete(s.pins, pin.id)
	s.mu.Unlock()
	cancel()
	pin.users.Wait()
	for _, v := range pin.views {
		v.Close()
	}
}

// read gives a group's pinned state to f, whose context ends with the pin. Kind Stale if that is first.
func (s *pinnedViews) read(
	ctx context.Context, id uint64, g eggs.GroupID, f func(context.Context, statestore.View) error,
) error {
	stale := &eggs.Error{
		Op: "node.HoldViews", Name: "group " + g.String(), Kind: eggs.Stale,
		Err: fmt.Errorf("its state is not held here"),
	}
	s.mu.Lock()
	pin := s.pins[id]
	if pin == nil || pin.views[g] == nil {
		s.mu.Unlock()
		return stale
	}
	v := pin.views[g]
	pin.users.Add(1)
	s.mu.Unlock()
	defer pin.users.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(pin.ctx, cancel)()
	err := f(ctx, v)
	if err != nil && pin.ctx.Err() != nil {
		return stale
	}
	return err
}
