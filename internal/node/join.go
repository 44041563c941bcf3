package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/probe"
	"eggsfs/wire"
)

// joinRetry is the time between rounds over the seeds.
const joinRetry = 250 * time.Millisecond

// learnCluster asks the seeds for the cluster's id at the first start. At later ones it only refuses seeds that
// belong to another cluster.
func (n *Node) learnCluster() error {
	if n.dir.Identity().Cluster != "" {
		return n.sameCluster()
	}
	if len(n.cfg.Join) == 0 {
		return config.Invalid("%s is the data folder of a node that has not joined its cluster yet: give --join; "+
			"a new cluster needs a new data folder", n.cfg.Data)
	}
	for round := 0; ; round++ {
		seeds := n.dir.Identity().OtherSeeds(n.ctx, n.cfg.Join) // a name may resolve to other nodes later
		if len(seeds) == 0 && round%20 == 0 {
			n.log.Info("waiting for a node to join, but --join names only this one; the first node of a cluster is " +
				"started without --join, or without a key")
		}
		for _, addr := range seeds {
			cluster, err := n.askCluster(n.ctx, addr)
			if err == nil {
				err = n.checkSeedsAgree(seeds, addr, cluster)
			}
			var lineage *datadir.Lineage
			if err == nil {
				lineage, err = n.askLineage(addr, cluster)
			}
			switch {
			case err == nil:
				return n.dir.Update(func(id *datadir.Identity) bool {
					id.Cluster, id.Lineage = cluster.String(), lineage
					return true
				})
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
	ctx, cancel := context.WithTimeout(n.ctx, probe.Timeout)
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
	seeds := n.dir.Identity().OtherSeeds(n.ctx, n.cfg.Join)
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
	limit := time.After(probe.Timeout)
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
						n.dir.Identity().Cluster, err),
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
	conn, err := n.dialRPC(ctx, addr)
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
	h := wire.NewHello(n.dir.Identity().ClusterID(), n.id, eggs.BuildVersion)
	h.Start = n.clones.start
	return h
}

// askLineage asks the seed that has named the cluster for its lineage. A joining node needs it before it opens its
// disks.
func (n *Node) askLineage(seed string, cluster eggs.ClusterID) (*datadir.Lineage, error) {
	st, err := n.prober().StatusAt(n.ctx, seed)
	switch {
	case err != nil:
		return nil, err
	case st.Cluster != uint64(cluster):
		return nil, eggs.E("node.Join", eggs.Unavailable, seed+" has changed its cluster")
	case st.Lineage.GetDrill():
		return nil, eggs.E("node.Join", eggs.WrongCluster, seed+" is a restore drill, which no node can join")
	}
	return datadir.LineageOf(st.Lineage), nil
}

var errSuperseded = errors.New("keep the folder, which may have newer metadata than the backup, and see restore.md " +
	"in the runbook")

// supersededBy returns errSuperseded if a seed's cluster was restored from a backup of this node's, and else nil.
func (n *Node) supersededBy(seed string) error {
	st, err := n.prober().StatusAt(n.ctx, seed)
	if err != nil || !slices.Contains(st.Lineage.GetAncestors(), uint64(n.dir.Identity().ClusterID())) {
		return nil
	}
	return &eggs.Error{Op: "node.Join", Name: n.cfg.Data, Kind: eggs.WrongCluster, Err: fmt.Errorf(
		"this data folder belongs to cluster %s, and %s to cluster %s, which was restored from a backup of it: %w",
		n.dir.Identity().Cluster, seed, eggs.ClusterID(st.Cluster), errSuperseded)}
}
