package main

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRemoveNodeWithRetiredDisks: the disks of a node that is down are retired after an hour. The node was then removed
// as if nothing depended on it, although starting it would have brought the files back.
func TestRemoveNodeWithRetiredDisks(t *testing.T) {
	policy := memcluster.Policy(0, 0)
	policy.Span.Classes = []*wire.SpanClass{{MaxSize: 64 << 10, D: 1}}
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, policy)
	spans, _, err := c.BlockSpans(t.Context(), memcluster.Put(t, c, eggs.Root, "f", 20_000), 0)
	require.NoError(t, err)
	disk := spans[0].Blocks[0].Disk
	node := &wire.NodeFact{Id: uint64(w.Disk(eggs.DiskID(disk)).Node.ID)}
	facts := &wire.Facts{
		Version: 1, Protocol: wire.MaxVersion, Disks: []*wire.DiskFact{{Id: disk, Node: node.Id, Retired: true}},
	}
	m := &members{facts: facts, status: &client.ClusterStatus{Nodes: []*wire.NodeStatus{{Facts: facts}}}}
	o := &options{quiet: true}
	for command, err := range map[string]error{
		"remove --lost": declareLost(t.Context(), o, c, m, node, &lossFlags{lost: true}),
		"remove":        removeNode(t.Context(), o, c, m, node),
	} {
		if eggs.KindOf(err) != eggs.Conflict || !strings.Contains(err.Error(), "1 file (20 KiB) would be lost") {
			t.Errorf("%s: %v; want a refusal that counts the file", command, err)
		}
	}
}
