package gossip

import (
	"testing"

	"github.com/hashicorp/memberlist"

	"eggsfs/internal/testing/require"
)

// TestSameID: an announcement of this node's id by another process is passed on, with its address and epoch.
func TestSameID(t *testing.T) {
	var got []NodeInfo
	g := &Gossip{start: 5, cfg: Config{Node: 1, Cluster: 7, SameID: func(n NodeInfo) { got = append(got, n) }}}
	for _, info := range []NodeInfo{
		{ID: 1, Addr: "self:1", Start: 5}, {ID: 2, Addr: "peer:1", Start: 6}, {ID: 1, Addr: "clone:1", Start: 6, Epoch: 9},
	} {
		require.NoError(t, (delegate{g}).NotifyAlive(&memberlist.Node{
			Name: info.ID.String(), Addr: fakeIP(nodePrefix, uint64(info.ID)), Port: fakePort,
			Meta: (&meta{cluster: 7, info: info}).encode(),
		}))
	}
	if len(got) != 1 || got[0].Addr != "clone:1" || got[0].Epoch != 9 {
		t.Errorf("got %+v", got)
	}
}
