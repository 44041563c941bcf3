package web

import (
	"context"
	"errors"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// verdict is a node that reports a fixed status of itself and of its cluster.
type verdict struct {
	Reporter
	node   *wire.NodeStatus
	health string // "": the cluster does not answer
}

func (v verdict) NodeStatus() *wire.NodeStatus { return v.node }

func (v verdict) ClusterStatus(context.Context) (*client.ClusterStatus, error) {
	if v.health == "" {
		return nil, errors.New("no node answers")
	}
	return &client.ClusterStatus{Health: v.health}, nil
}

// Monitors get the verdict of eggs status as a metric, from the replicas of the coordinator only.
func TestHealthMetric(t *testing.T) {
	scrape := func(g eggs.GroupID, health string) string {
		node := &wire.NodeStatus{Groups: []*wire.GroupStatus{{Group: uint32(g)}}}
		return ask(&Server{report: verdict{node: node, health: health}}, "/metrics", t.Context()).Body.String()
	}
	for health, want := range map[string]string{
		client.Healthy: "0", client.Degraded: "1", client.Unavailable: "2", "": "2",
	} {
		if !strings.Contains(scrape(eggs.CDCGroup, health), "\neggsfs_cluster_health "+want+"\n") {
			t.Errorf("health %q: eggsfs_cluster_health is not %s", health, want)
		}
	}
	if strings.Contains(scrape(3, client.Healthy), "eggsfs_cluster_health") {
		t.Error("a node without a replica of the coordinator reports the verdict")
	}
}

// A node that was declared lost does not count as down, so no metric showed that it was never replaced.
func TestLostNodes(t *testing.T) {
	facts := &wire.Facts{
		Nodes:  []*wire.NodeFact{{Id: 1}, {Id: 2, Lost: true}, {Id: 3, Lost: true}},
		Groups: []*wire.PutReplicas{{Voters: []uint64{1}}, {Voters: []uint64{1, 2}}},
	}
	if got := lostNodes(facts); got != 1 {
		t.Errorf("%d lost nodes, want 1: node 3 is replaced", got)
	}
}
