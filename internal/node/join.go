package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	joinRetry = 250 * time.Millisecond // between rounds over the seeds
	seedLimit = time.Second            // how long a start waits for seeds that belong to another cluster
)

// learnCluster asks the seeds for the cluster's id at the first start. At later ones it only refuses seeds that
// belong to another cluster.
func (n *Node) learnCluster() error {
	if n.identity.Cluster != "" {
		return n.sameCluster()
	}
	if len(n.cfg.Join) == 0 {
		return invalid("%s is the data folder of a node that has not joined its cluster yet: give --join; "+
			"a new cluster needs a new data folder", n.cfg.Data)
	}
	for round := 0; ; round++ {
		seeds := n.otherSeeds(n.identity) // a name may resolve to other nodes later
		if len(seeds) == 0 && round%20 == 0 {
			n.log.Info("waiting for a node to join, but --join names only this one; the first node of a cluster is " +
				"started without --join, or without a key")
		}
		for _, addr := range seeds {
			cluster, err := n.askCluster(n.ctx, addr)
			if err == nil {
				err = n.checkSeedsAgree(seeds, addr, cluster)
			}
			if err == nil {
				err = n.learnLineage(addr, cluster)
			}
			switch {
			case err == nil:
				n.identity.Cluster = cluster.String()
				return n.identity.save(n.cfg.Data)
			case errors.Is(err, eggs.Permission), errors.Is(err, eggs.Version), errors.Is(err, eggs.WrongCluster):
				return err
			case round%20 == 0:
				n.log.Info("waiting for a node to join; the first node of a cluster is started without --join",
					"addr", addr, "err", err)
			}
		}
		select {
		case <-n.ctx.Done():
			return n.ctx.Err()
		case <-time.After(joinRetry):
		}
	}
}

// checkSeedsAgree fails with Kind WrongCluster if a seed accepts the key and belongs to another cluster than source
// does, as the two sides of a restore do. It does not wait long for seeds that do not answer.
func (n *Node) checkSeedsAgree(seeds []string, source string, cluster eggs.ClusterID) error {
	ctx, cancel := context.WithTimeout(n.ctx, seedLimit)
	defer cancel()
	var asking errgroup.Group
	for _, addr := range seeds {
		if addr == source {
			continue
		}
		asking.Go(func() error {
			if other, err := n.askCluster(ctx, addr); err == nil && other != cluster {
				return eggs.E("node.Join", eggs.WrongCluster, fmt.Sprintf("--join names two clusters: %s is a node of "+
					"cluster %s, and %s of cluster %s; name the nodes of one only", source, cluster, addr, other))
			}
			return nil
		})
	}
	return asking.Wait()
}

// sameCluster fails when a seed belongs to another cluster than this data directory. It does not wait long for seeds
// that do not answer: after the first start they are a hint only.
func (n *Node) sameCluster() error {
	seeds := n.otherSeeds(n.identity)
	answers := make(chan error, len(seeds))
	for _, addr := range seeds {
		go func() {
			_, err := n.askCluster(n.ctx, addr)
			if errors.Is(err, eggs.WrongCluster) {
				err = cmp.Or(n.supersededBy(addr), err)
			}
			answers <- err
		}()
	}
	limit := time.After(seedLimit)
	for range seeds {
		select {
		case err := <-answers:
			if errors.Is(err, eggs.Version) || errors.Is(err, errSuperseded) {
				return err
			}
			if errors.Is(err, eggs.Permission) || errors.Is(err, eggs.WrongCluster) {
				return &eggs.Error{
					Op: "node.Join", Name: n.cfg.Data, Kind: eggs.WrongCluster,
					Err: fmt.Errorf("this data folder belongs to cluster %s, which goes on without --join: %w",
						n.identity.Cluster, err),
				}
			}
		case <-limit:
			return nil
		}
	}
	return nil
}

func (n *Node) askCluster(ctx context.Context, addr string) (eggs.ClusterID, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr:  addr,
		Dial:  func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, addr, wire.ALPNRPC) },
		Hello: n.hello(),
	})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	cluster := eggs.ClusterID(conn.Peer().Cluster)
	if cluster == 0 {
		return 0, eggs.E("node.Join", eggs.Unavailable, addr+" has not joined a cluster itself yet")
	}
	return cluster, nil
}

func (n *Node) hello() *wire.Hello {
	h := wire.NewHello(n.identity.cluster(), n.id, eggs.BuildVersion)
	h.Start = n.start
	return h
}
