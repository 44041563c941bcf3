package scenario

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// ReplicasEqual compares the state hashes of all replicas of the first n groups at the same index (invariant 32). A
// follower applies an entry when it hears of the next one, and an idle leader sends nothing for up to 40 s. So
// ReplicasEqual makes more entries, until all replicas were seen at the same one. Clients must leave the groups idle:
// under load, samples of three nodes may never hit the same entry.
func ReplicasEqual(t *testing.T, c *cluster.Cluster, l *client.Client, n eggs.GroupID) {
	t.Helper()
	pending := map[eggs.GroupID]map[uint64]map[int]string{} // by group, index and node
	for g := range n {
		pending[g] = map[uint64]map[int]string{}
	}
	wait.NoError(t, "all replicas reach the same entry", func() (err error) {
		for g, seen := range pending {
			if replicasMeet(t, c, g, seen) {
				delete(pending, g)
				continue
			}
			err = fmt.Errorf("group %s: %v", g, seen)
			if g != eggs.CDCGroup { // the coordinator makes entries by itself
				_, err := l.Shard(t.Context(), eggs.ShardID(g))
				require.NoError(t, err)
			}
		}
		return err
	})
}

// replicasMeet adds the current state of each replica to seen, by index and node. It returns true when all replicas
// were seen at the same index. Replicas that were seen at the same index must have the same state.
func replicasMeet(t *testing.T, c *cluster.Cluster, g eggs.GroupID, seen map[uint64]map[int]string) bool {
	t.Helper()
	for _, n := range c.Nodes() {
		hash, index := stateOf(t, n, g)
		at := seen[index]
		if at == nil {
			at = map[int]string{}
			seen[index] = at
		}
		for _, other := range at {
			if hash != other {
				t.Fatalf("group %s: the replicas differ at entry %d: %s, %v", g, index, hash, at)
			}
		}
		if at[n.Index] = hash; len(at) == len(c.Nodes()) {
			return true
		}
	}
	return false
}

func stateOf(t *testing.T, n *cluster.Node, g eggs.GroupID) (hash string, index uint64) {
	t.Helper()
	resp, err := http.Get(fmt.Sprintf("http://%s/api/groups/%d", n.HTTP, g))
	require.NoError(t, err)
	defer resp.Body.Close()
	var v struct {
		Hash  string `json:"state_hash"`
		Index uint64 `json:"hash_index"`
	}
	b, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	if err := json.Unmarshal(b, &v); err != nil || v.Hash == "" {
		t.Fatalf("/api/groups/%d of node %d: %s", g, n.Index+1, b)
	}
	return v.Hash, v.Index
}
