package raftshard

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// leavingCaller is a group whose caller goes away once its query has a view.
type leavingCaller struct {
	Group
	cancel func()
}

func (g leavingCaller) Read(ctx context.Context) (statestore.View, error) {
	defer g.cancel()
	return g.Group.Read(ctx)
}

// Queries of a failed ok-to-stop were still running minutes later.
func TestQueryEndsWithCaller(t *testing.T) {
	x := newLinkShard(t, 1)
	for i := range 3 * callerCheckKeys {
		x.publish(x.dir, fmt.Sprint(i))
	}
	group, keys := x.s.group, 0
	x.s.keysRead = func(_ context.Context, n int) { keys = n }
	for _, q := range []*wire.ShardQuery{
		{Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: x.dir}}},
		{Query: &wire.ShardQuery_CheckShard{CheckShard: &wire.CheckShard{}}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		x.s.group, q.Shard = leavingCaller{group, cancel}, uint32(x.s.id)
		if _, err := x.s.Query(ctx, q); !errors.Is(err, context.Canceled) || keys != callerCheckKeys {
			t.Errorf("%v has read %d keys: %v", q, keys, err)
		}
	}
	x.s.group = group
}
