package alerts

import (
	"errors"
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
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testnode"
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
	cfg := node.Config{Data: c.data, HTTP: "127.0.0.1:0", BlockServices: 3, GCInterval: time.Hour, ScrubRate: 1}
	for _, name := range []string{"a", "b", "c"} {
		addr, release, err := ports.Reserve() // the others keep dialing a stopped node
		require.NoError(t, err)
		t.Cleanup(release)
		cfg.Listen = addr
		n := testnode.Start(t, cfg)
		c.nodes[name] = n
		cfg.Data, cfg.Join, cfg.KeyFile = t.TempDir(), []string{n.Addr()}, filepath.Join(c.data, "cluster.key")
	}
	return c
}

// stop ends a node without notice.
func (c *cluster) stop(name string) {
	c.nodes[name].Close()
	delete(c.nodes, name)
}

// scrape returns what Prometheus gets of all nodes. How full this machine is does not matter here.
func (c *cluster) scrape() (promtool.Scrape, error) {
	nodes := map[string]string{}
	for name, n := range c.nodes {
		nodes[name] = n.WebAddr()
	}
	now, err := promtool.Get(nodes)
	maps.DeleteFunc(now.Values, func(series string, _ float64) bool {
		metric, _, _ := strings.Cut(series, "{")
		return metric == metrics.DiskFree.Name || metric == metrics.DiskCapacity.Name || metric == metrics.DataShort.Name
	})
	return now, err
}

// sums are values of metrics, each added up over all nodes.
type sums map[*metrics.Metric]float64

// stays is the cluster if it continues for some hours as it does now. It first waits until the metrics have these
// values: nodes notice a change one after the other, and refresh their readiness and health seconds later. While there
// are leaders it also waits until no request fails.
func (c *cluster) stays(want sums) (w world) {
	c.Helper()
	var before promtool.Scrape
	wait.NoError(c, "the metrics settle", func() error {
		after, err := c.scrape()
		if err != nil {
			return err
		}
		for m, v := range want {
			if got := after.Sum(m.Name); got != v {
				err = errors.Join(err, fmt.Errorf("%s is %v, want %v", m, got, v))
			}
		}
		failed := after.Sum(metrics.RequestFailures.Name) - before.Sum(metrics.RequestFailures.Name)
		if before.Values == nil || failed > 0 && want[metrics.GroupsLed] > 0 {
			err = errors.Join(err, fmt.Errorf("no interval without failed requests yet; %v failed", failed))
		}
		if err != nil {
			before = after
			time.Sleep(time.Second) // the scrape interval
			return err
		}
		w = world(promtool.Lasting(before, after))
		return nil
	})
	return w
}

// What real nodes say while all is well makes no alert fire. What they say when a disk is gone, then a node, too, and
// then another one, makes the alerts about that fire, and no others.
func TestRealNodes(t *testing.T) {
	needs.Programs(t, "promtool")
	t.Parallel() // it mostly waits
	c := startCluster(t)
	want := sums{
		metrics.GroupsLed: eggs.Groups, metrics.Leaderless: 0, metrics.NodeReady: 3, metrics.NodesDown: 0,
		metrics.Health: 0,
	}
	scenarios := []scenario{{"all is well", c.stays(want), nil}}

	disk := filepath.Join(c.data, "blocks", "00")
	require.NoError(t, os.Rename(disk, disk+".gone"))
	want[metrics.DiskFailed], want[metrics.Health] = 1, 3 // degraded, as each of three says
	scenarios = append(scenarios, scenario{"a disk is gone", c.stays(want), []string{"EggsDiskFailed"}})

	c.stop("c")
	want[metrics.NodeReady], want[metrics.NodesDown], want[metrics.Health] = 2, 2, 2
	scenarios = append(scenarios, scenario{"a node, too", c.stays(want), []string{"EggsDiskFailed", "EggsNodeDown"}})

	c.stop("b")
	want = sums{metrics.GroupsLed: 0, metrics.Leaderless: eggs.Groups, metrics.NodesDown: 2}
	scenarios = append(scenarios, scenario{
		"most nodes, too", c.stays(want), []string{"EggsDiskFailed", "EggsNodeDown", "EggsNoMajority"},
	})
	c.stop("a")
	require.NoError(t, checkAlerts(scenarios...))
}
