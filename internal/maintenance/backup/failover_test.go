//go:build grow

package backup_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testbackup"
	"eggsfs/internal/testing/testnode"
)

// TestScaleFailover: the backup continues from followers, also those that did not know of the last commit, and
// has what there was when it began and nothing later.
func TestScaleFailover(t *testing.T) {
	bubble.Run(t, checkNodeFails, "raft.(*deferError).Error") // raft never answers a proposal made during its shutdown
}

func checkNodeFails(t *testing.T) {
	network, first := memnet.New(1), config(t.TempDir())
	first.Network, first.Listen, first.BlockServices = network.Host("10.0.0.1"), "10.0.0.1:3447", 1
	nodes := []*node.Node{testnode.Start(t, first)}
	defer func() {
		for _, n := range nodes {
			n.Close()
		}
	}()
	for _, ip := range []string{"10.0.0.2", "10.0.0.3"} {
		cfg := first
		cfg.Data, cfg.KeyFile, cfg.Join = t.TempDir(), filepath.Join(first.Data, "cluster.key"), []string{first.Listen}
		cfg.Network, cfg.Listen = network.Host(ip), ip+":3447"
		nodes = append(nodes, testnode.Start(t, cfg))
	}
	c := dial(t, nodes[0], first, false)
	defer c.Close()
	for voters, end := 0, time.Now().Add(5*time.Minute); voters != 3*3*eggs.Groups; time.Sleep(time.Second) {
		s, err := c.ClusterStatus(t.Context())
		if voters = 0; err != nil || time.Now().After(end) {
			t.Fatal("the groups do not get three voters: ", err)
		}
		for _, st := range s.Nodes {
			for _, g := range st.Groups {
				voters += len(g.Voters)
			}
		}
	}
	dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
	for i := 0; dir.Shard() < 10; i++ { // the first groups are copied before the node fails
		memcluster.Apart(t, c, dir)
		dir = memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint("dir", i))
	}
	put(t, c, dir, "earlier", 10)
	var file bytes.Buffer
	stopped := false
	_, err := testbackup.Write(t.Context(), c, &file, func(float64) {
		if stopped {
			return
		}
		routes := c.Routes()
		for _, r := range routes.Nodes {
			for _, n := range nodes {
				if r.Id == routes.Leaders[dir.Shard()] && r.Address == n.Addr() {
					n.Close()
					stopped = true
				}
			}
		}
		put(t, c, dir, "afterwards", 10)
	})
	require.NoError(t, err)
	var earlier, later bool
	_, _, err = backup.Scan(&file, func(_ eggs.GroupID, k, _ []byte) {
		earlier, later = earlier || bytes.HasSuffix(k, []byte("earlier")), later || bytes.HasSuffix(k, []byte("afterwards"))
	})
	if err != nil || !stopped || !earlier || later {
		t.Errorf("the leader was stopped: %v; the earlier file: %v; the later one: %v; %v", stopped, earlier, later, err)
	}
}
