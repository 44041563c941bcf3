package memcluster

import (
	"context"
	"errors"

	"eggsfs/eggs"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

func (n *Node) handlers(s *wire.Server) {
	n.handle(s, wire.MethodShard, func(ctx context.Context, body []byte) (wire.Message, error) {
		r := &wire.ShardRequest{}
		if err := r.UnmarshalVT(body); err != nil {
			return nil, err
		}
		if err := n.leads(eggs.GroupID(r.Shard)); err != nil {
			return nil, err
		}
		n.confine(ctx, r)
		return n.w.Shard(eggs.ShardID(r.Shard)).Do(ctx, r)
	})
	n.handle(s, wire.MethodShardQuery, func(ctx context.Context, body []byte) (wire.Message, error) {
		q := &wire.ShardQuery{}
		if err := q.UnmarshalVT(body); err != nil {
			return nil, err
		}
		if err := n.leads(eggs.GroupID(q.Shard)); err != nil {
			return nil, err
		}
		n.confine(ctx, q)
		return n.w.Shard(eggs.ShardID(q.Shard)).Query(ctx, q)
	})
	n.handle(s, wire.MethodCdc, func(ctx context.Context, body []byte) (wire.Message, error) {
		r := &wire.CdcRequest{}
		if err := r.UnmarshalVT(body); err != nil {
			return nil, err
		}
		if err := n.leads(eggs.CDCGroup); err != nil {
			return nil, err
		}
		n.confine(ctx, r)
		return n.w.cdc.Do(ctx, r)
	})
	n.handle(s, wire.MethodCdcQuery, func(ctx context.Context, body []byte) (wire.Message, error) {
		q := &wire.CdcQuery{}
		if err := q.UnmarshalVT(body); err != nil {
			return nil, err
		}
		if err := n.leads(eggs.CDCGroup); err != nil {
			return nil, err
		}
		n.confine(ctx, q)
		return n.w.cdc.Query(ctx, q)
	})
	n.handle(s, wire.MethodNodeStatus, func(context.Context, []byte) (wire.Message, error) {
		return n.status(), nil
	})
	n.handle(s, wire.MethodKeepLeases, func(ctx context.Context, body []byte) (wire.Message, error) {
		q := &wire.KeepLeases{}
		if err := q.UnmarshalVT(body); err != nil {
			return nil, err
		}
		return raftshard.KeepLeases(ctx, q, func(id eggs.ShardID) *raftshard.Shard {
			// All nodes share one stream of recalls for each holder, so the answer may come to any of them.
			if n.w.Leader(id.Group()) != n.index && !q.OnlyAnswer {
				return nil
			}
			return n.w.shards[id].Load()
		}), nil
	})
	n.handle(s, wire.MethodHeartbeat, n.heartbeat)
	s.HandleStream(wire.MethodWatchRecalls, func(ctx context.Context, body []byte, from *wire.Hello,
		send func(wire.Message) error,
	) error {
		q := &wire.WatchRecalls{}
		if err := q.UnmarshalVT(body); err != nil {
			return err
		}
		return n.streams.ServeIn(ctx, 0, q.Holder, from, func(r *wire.Recall) error { return send(r) })
	})
	s.HandleStream(wire.MethodWatchRoutes, func(ctx context.Context, _ []byte, _ *wire.Hello,
		send func(wire.Message) error,
	) error {
		for {
			changed, r := n.w.Changed(), n.w.Routes()
			if err := send(r); err != nil {
				return err
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return ctx.Err()
			case <-n.w.ctx.Done():
				return n.w.ctx.Err()
			}
		}
	})
}

func (n *Node) heartbeat(ctx context.Context, body []byte) (wire.Message, error) {
	q := &wire.Heartbeat{}
	if err := q.UnmarshalVT(body); err != nil {
		return nil, err
	}
	n.confine(ctx, q)
	return raftshard.Heartbeat(ctx, q, func(id eggs.ShardID) *raftshard.Shard {
		if n.w.Leader(id.Group()) != n.index {
			return nil
		}
		return n.w.Shard(id)
	}), nil
}

// handle answers the requests of a method, with the faults that the test asked for.
func (n *Node) handle(s *wire.Server, m wire.Method,
	h func(ctx context.Context, body []byte) (wire.Message, error),
) {
	s.Handle(m, func(ctx context.Context, body []byte, _ *wire.Hello) (wire.Message, error) {
		f := n.w.take(m)
		if f != nil && f.before != nil {
			return nil, f.before
		}
		msg, err := h(ctx, body)
		if after := n.after.Load(); after != nil && *after != nil {
			(*after)(m)
		}
		switch {
		case f == nil:
			return msg, err
		case f.cut:
			go n.restart()
			<-ctx.Done()
		case f.hang:
			select {
			case <-ctx.Done():
			case <-f.over:
			}
		}
		return nil, &eggs.Error{
			Op: "memcluster.Lose", Kind: eggs.Indeterminate,
			Err: errors.New("the answer was lost"),
		}
	})
}

// Moving has the leader of a group say once that it does not lead it. A leader does so that has just handed the group
// to a node which gave its status earlier.
func (w *World) Moving(g eggs.GroupID) { w.moving.Store(int64(g) + 1) }

func (n *Node) leads(g eggs.GroupID) error {
	leader := n.w.Leader(g)
	if leader == n.index {
		return nil
	}
	err := &eggs.Error{Op: "memcluster.Do", Kind: eggs.NotLeader}
	if leader != Nobody {
		err.Node = n.w.Nodes[leader].ID
	}
	return err
}

func (n *Node) status() *wire.NodeStatus {
	s := &wire.NodeStatus{Id: uint64(n.ID), Address: n.Addr, Ready: true, Cluster: uint64(n.w.Cluster)}
	for g := range eggs.Groups {
		if n.w.Leader(eggs.GroupID(g)) == n.index {
			if n.w.moving.CompareAndSwap(int64(g)+1, 0) {
				continue
			}
			s.Groups = append(s.Groups, &wire.GroupStatus{
				Group: uint32(g), State: "leader",
				Leader: uint64(n.ID),
			})
		}
	}
	return s
}
