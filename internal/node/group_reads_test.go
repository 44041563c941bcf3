package node

import (
	"context"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestHashGroupsEndsWithRequest: an interrupted fsck does not leave the node scanning its replicas.
func TestHashGroupsEndsWithRequest(t *testing.T) {
	n := startNode(t, Config{})
	q := &wire.HashGroups{}
	for id := range eggs.Groups {
		q.Groups = append(q.Groups, uint32(id))
		q.Indexes = append(q.Indexes, n.replicas.Group(eggs.GroupID(id)).AppliedIndex())
	}
	body, err := q.MarshalVT()
	require.NoError(t, err)
	hashed := func(ctx context.Context) (groups int) {
		require.NoError(t, n.views.Hash(ctx, body, nil, func(m wire.Message) error {
			if h := m.(*wire.GroupHash); h.Index == q.Indexes[h.Group] { // else it has applied more since
				groups++
			}
			return nil
		}))
		return groups
	}
	ctx, cancel := context.WithCancel(t.Context())
	before := hashed(ctx)
	cancel()
	if after := hashed(ctx); before == 0 || after > 0 {
		t.Errorf("%d groups were hashed for a request, and %d for one that has ended", before, after)
	}
}
