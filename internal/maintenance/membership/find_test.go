package membership

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/wire"
)

// TestNodeByHost: a host name selects a node only if nothing else could be meant, since commands remove nodes
// permanently.
func TestNodeByHost(t *testing.T) {
	facts := &wire.Facts{Version: 1, Nodes: []*wire.NodeFact{
		{Id: 0x1 << 60, Address: "a:1", Host: "web.example.com"},
		{Id: 0x2 << 60, Address: "a:2", Host: "twin"},
		{Id: 0x3 << 60, Address: "a:3", Host: "twin"},
		{Id: 0x4 << 60, Address: "a:4", Host: "db1"},
		{Id: 0xdb1 << 52, Address: "a:5"},
		{Id: 0x6 << 60, Address: "a:6", Host: "web.example.com", Removed: true},
	}}
	v := &View{Facts: facts, status: &client.ClusterStatus{Nodes: []*wire.NodeStatus{{Facts: facts}}}}
	for name, want := range map[string]string{
		"web.example.com": "a:1", "WEB": "a:1", "2": "a:2", "a:3": "a:3", "db10": "a:5",
		"twin": "ambiguous", "db1": "ambiguous", "we": "does not exist", "web.example": "does not exist",
	} {
		f, err := v.FindNode(name)
		if err == nil && f.Address != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v; want %s", name, f, err, want)
		}
	}
}
