package client_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// twoClusters starts two clusters of one node that share a key. It returns the settings of a client, without addresses.
func twoClusters(t *testing.T) (a, b *memcluster.World, network *memnet.Network, cfg client.Config) {
	key, err := auth.NewKey()
	must(t, err)
	network = memnet.New(1)
	cfg = client.Config{KeyFile: filepath.Join(t.TempDir(), "key"), Network: network.Host("127.0.0.1")}
	must(t, os.WriteFile(cfg.KeyFile, key.Text(), 0o600))
	a = memcluster.New(t, memcluster.Config{Nodes: 1, Network: cfg.Network, Key: key, Cluster: 0xa})
	b = memcluster.New(t, memcluster.Config{Nodes: 1, Network: cfg.Network, Key: key, Cluster: 0xb})
	return a, b, network, cfg
}

// TestSeedsOfTwoClusters: a client used whichever seed it asked first, and so wrote to either cluster by chance.
func TestSeedsOfTwoClusters(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		a, b, network, cfg := twoClusters(t)
		network.Set("127.0.0.1", "10.0.0.9", memnet.Path{Cut: true})
		cfg.Addrs = []string{a.Nodes[0].Addr, "10.0.0.9:3447", b.Nodes[0].Addr}
		_, err := client.Open(bg, cfg)
		wantKind(t, err, eggs.WrongCluster)
		for _, want := range []string{a.Cluster.String(), b.Cluster.String(), a.Nodes[0].Addr, b.Nodes[0].Addr} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q does not name %s", err, want)
			}
		}
	})
}

// TestClientStaysWithItsCluster: a seed that is silent at first does not fail Open, and is not followed later.
func TestClientStaysWithItsCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		a, b, network, cfg := twoClusters(t)
		network.Set("127.0.0.1", "10.0.0.9", memnet.Path{Cut: true})
		b.Nodes[0].Stop()
		cfg.Addrs = []string{a.Nodes[0].Addr, "10.0.0.9:3447", b.Nodes[0].Addr}
		began := time.Now()
		c, err := client.Open(bg, cfg)
		must(t, err)
		defer c.Close()
		if took := time.Since(began); took > 3*time.Second { // of the bubble's clock: one dial, and the check
			t.Errorf("Open took %s with a silent seed", took)
		}
		b.Nodes[0].Start()
		a.Nodes[0].Stop()
		time.Sleep(10 * time.Second)
		if got := eggs.ClusterID(c.Routes().Cluster); got != a.Cluster {
			t.Errorf("the client has moved to cluster %s", got)
		}
	})
}
