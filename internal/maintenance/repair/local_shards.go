package repair

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Replica is what a node's replica of a shard knows without a query.
type Replica interface {
	TakeBad() []*wire.BadBlock
	Risks() safety.Risks
	Shapes() *wire.ColocatedSpans
}

// LocalShards is the Shards of a node. It is not in package node, since a replica's panic that passed through that
// package would end the process.
type LocalShards struct {
	Hosted func(eggs.ShardID) Replica // nil if the node has no replica of the shard
	Led    func(eggs.ShardID) bool
}

// Leads implements Shards.
func (s LocalShards) Leads(id eggs.ShardID) bool { return s.Led(id) }

// TakeBad implements Shards.
func (s LocalShards) TakeBad(id eggs.ShardID) []*wire.BadBlock {
	if r := s.Hosted(id); r != nil {
		return r.TakeBad()
	}
	return nil
}

// Risks implements Shards.
func (s LocalShards) Risks(id eggs.ShardID) safety.Risks {
	if r := s.Hosted(id); r != nil {
		return r.Risks()
	}
	return 0
}

// Shapes implements Shards.
func (s LocalShards) Shapes(id eggs.ShardID) (_ *wire.ColocatedSpans, local bool) {
	if r := s.Hosted(id); r != nil {
		return r.Shapes(), true
	}
	return nil, true
}
