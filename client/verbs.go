package client

import (
	"context"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

func newShardReply() wire.Message  { return &wire.ShardReply{} }
func newShardAnswer() wire.Message { return &wire.ShardAnswer{} }
func newCdcReply() wire.Message    { return &wire.CdcReply{} }
func newCdcAnswer() wire.Message   { return &wire.CdcAnswer{} }

func shardRefusal(m wire.Message) *wire.Error { return m.(*wire.ShardReply).Error }
func queryRefusal(m wire.Message) *wire.Error { return m.(*wire.ShardAnswer).Error }
func cdcRefusal(m wire.Message) *wire.Error   { return m.(*wire.CdcReply).Error }
func cdcQRefusal(m wire.Message) *wire.Error  { return m.(*wire.CdcAnswer).Error }

// resultOf returns the i-th result of a reply, which must be of type R.
func resultOf[R any](r *wire.ShardReply, i int) (R, error) {
	var none R
	if i < len(r.Results) {
		if x, ok := any(r.Results[i].GetResult()).(R); ok {
			return x, nil
		}
	}
	return none, eggs.E("client.Shard", eggs.Corrupt,
		fmt.Sprintf("the answer lacks %T at %d of %d", none, i, len(r.Results)))
}

// Shard sends verbs in this client's session, exactly once.
func (c *Client) Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (
	*wire.ShardReply, error,
) {
	return c.shardIn(ctx, shard, nil, verbs...)
}

// shardIn sends verbs in the session s, or in the current one if s is nil.
func (c *Client) shardIn(ctx context.Context, shard eggs.ShardID, s *rpc.Session,
	verbs ...*wire.Verb,
) (*wire.ShardReply, error) {
	return c.shardFor(ctx, nil, shard, s, verbs...)
}

// shardFor is shardIn on behalf of a pending write-behind change, or of a waiting caller if pending is nil. The request
// of a pending change does not wait for other pending changes and has no timeout, since it was already acknowledged.
func (c *Client) shardFor(ctx context.Context, pending *late, shard eggs.ShardID, s *rpc.Session,
	verbs ...*wire.Verb,
) (*wire.ShardReply, error) {
	touched := lease.Touched(verbs)
	writeBehind := pending != nil
	if !writeBehind {
		if err := c.settle(ctx, lease.Inodes(touched)); err != nil {
			return nil, err
		}
	}
	own := c.ownChange(pending, touched)
	msg, err := c.rpc.Do(ctx, &rpc.Change{
		Group: shard.Group(), Method: wire.MethodShard, Session: s, WriteBehind: writeBehind,
		Build: func(session, sequence, lowest uint64) wire.Message {
			return &wire.ShardRequest{
				Shard: uint32(shard), Session: session,
				Sequence: sequence, Lowest: lowest, Verbs: verbs, Holder: own.holder(),
				Answered: writeBehind,
			}
		},
		Reply: func() wire.Message { own.sending(); return newShardReply() }, Refusal: shardRefusal,
	})
	reply, _ := msg.(*wire.ShardReply)
	own.end(shard, reply.GetLease(), err)
	if err == nil && len(reply.Results) != len(verbs) {
		err = eggs.E("client.Shard", eggs.Corrupt, "the answer has too few results")
	}
	return reply, err
}

// asked lists the directories and files that a question is about; none: it is about no names and attributes.
func asked(q *wire.ShardQuery) []uint64 {
	switch x := q.Query.(type) {
	case *wire.ShardQuery_Lookup:
		return []uint64{x.Lookup.GetDir()}
	case *wire.ShardQuery_ReadDir:
		return []uint64{x.ReadDir.GetDir()}
	case *wire.ShardQuery_Browse:
		return []uint64{x.Browse.GetDir()}
	case *wire.ShardQuery_ListSnapshots:
		return []uint64{x.ListSnapshots.GetDir()}
	case *wire.ShardQuery_GetSpans:
		return []uint64{x.GetSpans.GetFile()}
	case *wire.ShardQuery_Stat:
		return x.Stat.GetIds()
	}
	return nil
}

// Query asks a shard. A refusal is the error, and in the answer.
func (c *Client) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if eggs.GroupID(q.Shard) >= eggs.CDCGroup {
		return nil, eggs.E("client.Query", eggs.Invalid, "there is no such shard")
	}
	if err := c.settle(ctx, asked(q)); err != nil {
		return nil, err
	}
	return c.queryCommitted(ctx, q)
}

// queryCommitted is Query without waiting for pending write-behind changes.
func (c *Client) queryCommitted(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if l := c.leases.Load(); l != nil {
		q = &wire.ShardQuery{Shard: q.Shard, Query: q.Query, Holder: l.holder}
	}
	msg, err := c.rpc.Query(ctx, eggs.GroupID(q.Shard), wire.MethodShardQuery, q, newShardAnswer, queryRefusal)
	ans, _ := msg.(*wire.ShardAnswer)
	return ans, err
}

// CDC sends one operation in this client's session with the coordinator, exactly once. Session, Sequence and Lowest of
// r are filled in here.
func (c *Client) CDC(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error) {
	var own *ownChange
	touched, known := lease.TouchedByCDC(r)
	settle := func() error { return c.settle(ctx, lease.Inodes(touched)) }
	if !known {
		settle = func() error { return c.settleAll(ctx) }
	}
	if err := settle(); err != nil {
		return nil, err
	}
	if known { // otherwise the leases are recalled, as everybody's
		own = c.beginChange(touched)
	}
	msg, err := c.rpc.Do(ctx, &rpc.Change{
		Group: eggs.CDCGroup, Method: wire.MethodCdc,
		Build: func(session, sequence, lowest uint64) wire.Message {
			return &wire.CdcRequest{
				Session: session, Sequence: sequence, Lowest: lowest, Op: r.Op, IfVersion: r.IfVersion,
				Holder: own.holder(),
			}
		},
		Reply: newCdcReply, Refusal: cdcRefusal,
	})
	reply, _ := msg.(*wire.CdcReply)
	own.endCDC(r, reply, err)
	return reply, err
}

// endCDC is end for an operation of the coordinator.
func (o *ownChange) endCDC(r *wire.CdcRequest, reply *wire.CdcReply, err error) {
	if o == nil || err != nil {
		o.end(0, nil, err)
		return
	}
	e := lease.Entry[Attr]{Time: reply.Time}
	after := func(Attr) *Attr { return nil }
	switch x := r.Op.(type) {
	case *wire.CdcRequest_Mkdir:
		e.Name, e.Target = x.Mkdir.Name, reply.Id
		after = func(dir Attr) *Attr {
			made := eggs.Time(reply.Time)
			dir.Mtime, dir.Ctime, dir.committedCtime = max(dir.Mtime, made), max(dir.orderTime(), made), 0
			return &dir
		}
	case *wire.CdcRequest_Rmdir:
		e.Name = x.Rmdir.Name
	default:
		o.end(0, nil, nil)
		return
	}
	e.Hash = eggs.NameHash(e.Name)
	o.Done(e, after)
}

// QueryCDC asks the coordinator.
func (c *Client) QueryCDC(ctx context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
	msg, err := c.rpc.Query(ctx, eggs.CDCGroup, wire.MethodCdcQuery, q, newCdcAnswer, cdcQRefusal)
	ans, _ := msg.(*wire.CdcAnswer)
	return ans, err
}

// Fenced sends the coordinator's steps, as cdc.Shards wants it: a shard's refusal stays in the reply, and an error
// means that no leader answered.
type Fenced struct{ c *Client }

// Fenced returns the sender of fenced requests. They may be repeated, since the fence makes each happen once.
func (c *Client) Fenced() Fenced { return Fenced{c} }

// Do sends a fenced request to its shard until a leader answers it. Kind Indeterminate when it may have happened and
// ctx is over.
func (f Fenced) Do(ctx context.Context, req *wire.ShardRequest) (*wire.ShardReply, error) {
	msg, err := f.c.rpc.CallIdempotent(ctx, eggs.GroupID(req.Shard), wire.MethodShard, req, newShardReply)
	reply, _ := msg.(*wire.ShardReply)
	return reply, err
}
