package alerts

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/metrics"
	"eggsfs/internal/node"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/promtool"
)

// cluster is three real nodes, and those of them that run.
type cluster struct {
	*testing.T
	data  string // of the first
	nodes map[string]*node.Node
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t, t.TempDir(), map[string]*node.Node{}}
	cfg := node.Config{
		Data: c.data, Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0", BlockServices: 3, GCInterval: time.Hour, ScrubRate: 1,
	}
	for _, name := range []string{"a", "b", "c"} {
		n, err := node.Start(cfg)
		require.NoError(t, err)
		t.Cleanup(n.Close)
		select {
		case <-n.Ready():
		case <-time.After(time.Minute):
			t.Fatalf("node %s is not ready: %s", name, n.Waiting())
		}
		c.nodes[name] = n
		cfg.Data, cfg.Join, cfg.KeyFile = t.TempDir(), []string{n.Addr()}, filepath.Join(c.data, "cluster.key")
	}
	return c
}

// scrape returns what Prometheus gets of all nodes. How full this machine is does not matter here.
func (c *cluster) scrape() promtool.Scrape {
	c.Helper()
	nodes := map[string]string{}
	for name, n := range c.nodes {
		nodes[name] = n.WebAddr()
	}
	now, err := promtool.Get(nodes)
	if err != nil {
		c.Fatal(err)
	}
	maps.DeleteFunc(now.Values, func(series string, _ float64) bool {
		metric, _, _ := strings.Cut(series, "{")
		return metric == metrics.DiskFree.Name || metric == metrics.DiskCapacity.Name || metric == metrics.DataShort.Name
	})
	return now
}

// await scrapes until a metric, added up over all nodes, has a value, or more.
func (c *cluster) await(m *metrics.Metric, least float64) {
	c.Helper()
	wait.NoError(c, fmt.Sprint(m, " reaches ", least), func() error {
		if got := c.scrape().Sum(m.Name); got < least {
			return fmt.Errorf("it is %v", got)
		}
		return nil
	})
}

// second returns what the nodes say before and after a second.
func (c *cluster) second() (before, after promtool.Scrape) {
	c.Helper()
	before = c.scrape()
	time.Sleep(time.Second) // the scrape interval
	return before, c.scrape()
}

// stays is the cluster if it continues for some hours as it does now. It waits until leaderships have moved, and no
// request fails for that any more.
func (c *cluster) stays() world {
	c.Helper()
	for end := time.Now().Add(time.Minute); ; {
		before, after := c.second()
		failed := after.Sum(metrics.RequestFailures.Name) - before.Sum(metrics.RequestFailures.Name)
		if leaderless := after.Sum(metrics.Leaderless.Name); failed == 0 && leaderless == 0 {
			return world(promtool.Lasting(before, after))
		} else if time.Now().After(end) {
			c.Fatalf("%v groups have no leader, and %v requests failed in a second", leaderless, failed)
		}
	}
}

// What real nodes say while all is well makes no alert fire. What they say when a disk is gone, then a node, too, and then
// another one, makes the alerts about that fire, and no others.
func TestRealNodes(t *testing.T) {
	t.Parallel() // it mostly waits
	c := startCluster(t)
	c.await(metrics.GroupsLed, eggs.Groups)
	scenarios := []scenario{{"all is well", c.stays(), nil}}

	disk := filepath.Join(c.data, "blocks", "00")
	require.NoError(t, os.Rename(disk, disk+".gone"))
	c.await(metrics.DiskFailed, 1)
	scenarios = append(scenarios, scenario{"a disk is gone", c.stays(), []string{"EggsDiskFailed"}})

	c.nodes["c"].Close()
	delete(c.nodes, "c")
	c.await(metrics.NodesDown, 2) // one, as each of two says
	c.await(metrics.GroupsLed, eggs.Groups)
	scenarios = append(scenarios, scenario{"a node, too", c.stays(), []string{"EggsDiskFailed", "EggsNodeDown"}})

	c.nodes["b"].Close()
	delete(c.nodes, "b")
	c.await(metrics.NodesDown, 2)
	c.await(metrics.Leaderless, 1)
	scenarios = append(scenarios, scenario{
		"most nodes, too", world(promtool.Lasting(c.second())), []string{"EggsDiskFailed", "EggsNodeDown", "EggsNoMajority"},
	})
	if err := checkAlerts(scenarios...); err != nil {
		t.Error(err)
	}
}
