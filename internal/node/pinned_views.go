package node

import (
	"context"
	"fmt"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/statestore"
	"eggsfs/wire"
)

// maxPins is how many callers may have states pinned here. While one has, the store keeps what is overwritten.
const maxPins = 8

// pinnedViews are states of groups that this node keeps for callers who read all groups as of one moment.
type pinnedViews struct {
	mu   sync.Mutex
	pins map[uint64]*viewPin
}

// viewPin has the views of one caller. They are closed when the caller is gone and nobody reads them any more.
type viewPin struct {
	views   map[eggs.GroupID]statestore.View
	readers sync.WaitGroup
}

// pinViews keeps the state of those of the groups that this node leads, until the caller ends the stream.
func (n *Node) pinViews(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
	q := &wire.HoldViews{}
	if err := q.UnmarshalVT(body); err != nil {
		return &eggs.Error{Op: "node.HoldViews", Kind: eggs.Invalid, Err: err}
	}
	id, err := newID()
	if err != nil {
		return err
	}
	pin := &viewPin{views: n.viewsOf(ctx, q.Groups)}
	defer func() {
		pin.readers.Wait()
		for _, v := range pin.views {
			v.Close()
		}
	}()
	if err := n.pinnedViews.add(id, pin); err != nil {
		return err
	}
	defer n.pinnedViews.remove(id)
	answer := &wire.Held{Cut: id}
	for g := range pin.views {
		answer.Groups = append(answer.Groups, uint32(g))
	}
	if err := send(answer); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-n.ctx.Done():
	}
	return nil
}

// viewsOf returns the present states of groups. It leaves out those that this node does not lead.
func (n *Node) viewsOf(ctx context.Context, groups []uint32) map[eggs.GroupID]statestore.View {
	var mu sync.Mutex
	var all sync.WaitGroup
	views := make(map[eggs.GroupID]statestore.View, len(groups))
	for _, id := range groups[:min(len(groups), eggs.Groups)] {
		g := n.host.Group(eggs.GroupID(id))
		if g == nil {
			continue
		}
		all.Go(func() {
			if id < eggs.Shards {
				s, err := n.shard(id)
				if err != nil || s.FlushHolders(ctx) != nil {
					return
				}
			}
			v, err := g.Read(ctx)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if views[eggs.GroupID(id)] != nil {
				v.Close() // the request names the group twice
				return
			}
			views[eggs.GroupID(id)] = v
		})
	}
	all.Wait()
	return views
}

func (s *pinnedViews) add(id uint64, pin *viewPin) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pins) >= maxPins {
		return eggs.E("node.HoldViews", eggs.Busy, fmt.Sprintf("%d others read all groups here", maxPins))
	}
	if s.pins == nil {
		s.pins = map[uint64]*viewPin{}
	}
	s.pins[id] = pin
	return nil
}

func (s *pinnedViews) remove(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pins, id)
}

// view returns a group's pinned state. The caller calls done when it has read it.
func (s *pinnedViews) view(id uint64, g eggs.GroupID) (v statestore.View, done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pin := s.pins[id]; pin != nil && pin.views[g] != nil {
		pin.readers.Add(1)
		return pin.views[g], pin.readers.Done, nil
	}
	return nil, nil, &eggs.Error{
		Op: "node.HoldViews", Name: "group " + g.String(), Kind: eggs.Stale,
		Err: fmt.Errorf("its state is not held here"),
	}
}
