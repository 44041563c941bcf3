package client

import (
	"context"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/lease"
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

// resultOf returns the i-th result of a reply. get is the getter for the type that it must have.
func resultOf[R any](r *wire.ShardReply, i int, get func(*wire.Result) *R) (*R, error) {
	var result *R
	if i < len(r.Results) {
		result = get(r.Results[i])
	}
	if result == nil {
		return nil, eggs.E("client.Shard", eggs.Corrupt,
			fmt.Sprintf("the answer lacks %T at %d of %d", result, i, len(r.Results)))
	}
	return result, nil
}

// shardChange is a request that modifies a shard.
type shardChange struct {
	shard   eggs.ShardID
	session *rpc.Session // nil: the shard's current session
	verbs   []*wire.Verb

	// pending is the write-behind operation that the request belongs to, or nil if a caller is waiting. Such a request
	// does not wait for other pending operations, and has no timeout because it was already acknowledged.
	pending *pendingOp

	claim *registration.Claim // of the exclusive name that it links; may be nil

	touched []lease.Touch          // what the verbs modify; set by Client.commit
	fence   []*wire.RegistrationId // what it relies on; set by Client.commit
	local   *localChange           // tracks the change in the lease cache; set by the layers, may stay nil
}

// holderID returns the lease holder whose cache tracks the change, or 0.
func (ch shardChange) holderID() uint64 {
	if ch.local == nil {
		return 0
	}
	return ch.local.holder.id
}

// commit sends a change through all layers, exactly once. It fences a change of names, unless that only archives.
func (c *Client) commit(ctx context.Context, ch shardChange, verbs ...*wire.Verb) (reply *wire.ShardReply, err error) {
	for _, v := range verbs {
		c.withActor(ctx, v)
	}
	ch.verbs, ch.touched = verbs, lease.Touched(verbs)
	if len(ch.touched) == 0 || verbs[len(verbs)-1].GetLinkFile().GetArchive() {
		return c.meta.commit(ctx, ch)
	}
	fenced := registration.Change{Touched: ch.touched, Claim: ch.claim}
	if ch.pending != nil {
		fenced.Acknowledged = ch.pending.local.ack
	}
	err = c.registrations.Fence(ctx, fenced, func(fence []*wire.RegistrationId) (_ eggs.Time, err error) {
		ch.fence = fence
		reply, err = c.meta.commit(ctx, ch)
		return eggs.Time(reply.GetTime()), err
	})
	if err == nil && ch.pending == nil { // write-behind ends a link only after it has lost its lease
		c.placeLinks(ctx, reply.NewPlaces)
		c.dropLinks(ctx, reply.EndedLinks)
	}
	return reply, err
}

// Shard sends verbs in this client's session, exactly once.
func (c *Client) Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
	end, err := c.registrations.ExcludeVerbs(ctx, verbs)
	if err != nil {
		return nil, err
	}
	defer end()
	return c.commit(ctx, shardChange{shard: shard}, verbs...)
}

// apply sends verbs to the shard of an inode, and discards their results.
func (c *Client) apply(ctx context.Context, id eggs.InodeID, verbs ...*wire.Verb) error {
	_, err := c.Shard(ctx, id.Shard(), verbs...)
	return err
}

// Query reads from a shard. A refusal is returned as the error, and is also in the ShardAnswer.
func (c *Client) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if eggs.GroupID(q.Shard) >= eggs.CDCGroup {
		return nil, eggs.E("client.Query", eggs.Invalid, "there is no such shard")
	}
	return c.meta.query(ctx, q)
}

// CDC sends one operation in this client's session with the coordinator, exactly once. It ignores the fields Session,
// Sequence and Lowest of r.
func (c *Client) CDC(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error) {
	reply, err := c.registrations.Transact(ctx, r, func(r *wire.CdcRequest) (*wire.CdcReply, error) {
		return c.meta.transact(ctx, r)
	})
	c.placeLinks(ctx, reply.GetNewPlaces())
	c.dropLinks(ctx, reply.GetEndedLinks())
	return reply, err
}

// QueryCDC reads from the coordinator.
func (c *Client) QueryCDC(ctx context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
	msg, err := c.rpc.Query(ctx, eggs.CDCGroup, wire.MethodCdcQuery, q, newCdcAnswer, cdcQRefusal)
	ans, _ := msg.(*wire.CdcAnswer)
	return ans, err
}

// Facts returns the cluster's durable facts, which are read-only.
func (c *Client) Facts(ctx context.Context) (*wire.Facts, error) {
	return c.lastFacts.Fetch(ctx, c.QueryCDC)
}

// Fenced sends the steps of the coordinator's transactions, as cdc.Shards requires: a shard's refusal stays in the
// reply, and an error means that no leader responded.
type Fenced struct{ c *Client }

// Fenced returns the sender of fenced requests. The fence makes them idempotent.
func (c *Client) Fenced() Fenced { return Fenced{c} }

// Do sends a fenced request to its shard until a leader replies. Kind Indeterminate if ctx is done and it may have been
// applied.
func (f Fenced) Do(ctx context.Context, req *wire.ShardRequest) (*wire.ShardReply, error) {
	msg, err := f.c.rpc.CallIdempotent(ctx, eggs.GroupID(req.Shard), wire.MethodShard, req, newShardReply)
	reply, _ := msg.(*wire.ShardReply)
	return reply, err
}
