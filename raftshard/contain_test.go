package raftshard

import (
	"context"
	"io"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// panickingProposer stands for a bug in a request, outside of prepare.
type panickingProposer struct{ Group }

func (panickingProposer) Propose(context.Context, []byte) (any, error) { panic("planted") }

// A panic costs its request where only the state was read, and the replica elsewhere. Its error must not make a client
// draw conclusions: neither that a block is lost, nor that a change is refused for good.
func TestPanicsAreContained(t *testing.T) {
	x := newLinkShard(t, 1)
	x.publish(x.dir, "f")
	stops, clock := 0, x.s.clock
	x.s.bugs, x.s.stop = bug.NewLog(io.Discard), func(*bug.Error) { stops++ }
	query := &wire.ShardQuery{Shard: 1, Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: x.dir}}}
	request := &wire.ShardRequest{Shard: 1}

	x.s.keysRead = func(context.Context, int) { panic("planted") }
	if _, err := x.s.Query(t.Context(), query); err == nil || eggs.KindOf(err) != eggs.Other {
		t.Errorf("a query: %v", err)
	}
	x.s.keysRead, x.s.clock = nil, func() eggs.Time { panic("planted") }
	if _, err := x.s.Do(t.Context(), request); eggs.KindOf(err) != eggs.Unavailable || stops > 0 {
		t.Errorf("prepare: %v, and %d stops", err, stops)
	}
	x.s.clock = clock
	x.publish(x.dir, "g")
	if got := x.list(query.GetReadDir()); len(got) != 2 {
		t.Errorf("afterwards the directory has %v", got)
	}

	x.s.group = panickingProposer{x.s.group}
	if _, err := x.s.Do(t.Context(), request); eggs.KindOf(err) != eggs.Indeterminate || stops != 1 {
		t.Errorf("a request: %v, and %d stops", err, stops)
	}
	x.s.group = x.s.group.(panickingProposer).Group
}
