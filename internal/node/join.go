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
	"eggsfs/internal/backoff"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/probe"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	joinRetry    = 250 * time.Millisecond // between rounds over the seeds
	joinLogEvery = 5 * time.Second        // between log lines while they fail
)

// learnCluster asks the seeds for the cluster's id at the first start, or creates the cluster: see newcomer. At later
// starts it only refuses seeds that belong to another cluster.
func (n *Node) learnCluster() error {
	if n.dir.Identity().Cluster != "" {
		return n.sameCluster()
	}
	if len(n.cfg.Join) == 0 {
		return config.Invalid("%s is the data directory of a node that has not joined its cluster yet: give --join; "+
			"a new cluster needs a new data directory", n.cfg.Data)
	}
	c := &newcomer{n: n}
	defer c.done.Store(true)
	c.listen()
	var logged time.Time
	for {
		answers, err := n.trySeeds(c.seeds())
		if err != nil || n.dir.Identity().Cluster != "" {
			return err
		}
		why := c.obstacle(answers)
		if why == "" {
			return n.createCluster()
		}
		c.waiting.Store(&why)
		if n.web != nil {
			n.web.SetWaiting(why)
		}
		if time.Since(logged) >= joinLogEvery {
			n.log.Info(why)
			logged = time.Now()
		}
		if !backoff.Sleep(n.ctx, joinRetry) {
			return n.ctx.Err()
		}
	}
}

// trySeeds joins the cluster of the first seed that has one. Otherwise it returns the answers of all. It fails only if
// another attempt would not help.
func (n *Node) trySeeds(seeds []string) (answers []seedAnswer, err error) {
	for _, addr := range seeds {
		a := n.askSeed(n.ctx, addr)
		if a.cluster != 0 {
			var seed *wire.NodeStatus
			if a.err = n.checkSeedsAgree(seeds, addr, a.cluster); a.err == nil {
				seed, a.err = n.askLineage(addr, a.cluster)
			}
			if a.err == nil {
				return nil, n.dir.Update(func(id *datadir.Identity) bool {
					id.Cluster = a.cluster.String()
					id.InheritLineage(seed.Lineage, seed.Facts)
					return true
				})
			}
		}
		if errors.Is(a.err, eggs.Version) { // a seed's refusal for its cluster's protocol names no release
			st, _ := n.prober().StatusAt(n.ctx, addr)
			return nil, cmp.Or(wire.CheckSpoken(st.GetFacts().GetProtocol()), a.err)
		}
		if errors.Is(a.err, eggs.Permission) || errors.Is(a.err, eggs.WrongCluster) {
			return nil, a.err
		}
		answers = append(answers, a)
	}
	return answers, nil
}

func (n *Node) createCluster() error {
	if err := n.dir.CreateCluster(); err != nil {
		return err
	}
	n.events.add("info", fmt.Sprintf("created cluster %s, since no other node in --join has one; "+
		"--create-cluster is no longer needed", n.dir.Identity().Cluster))
	return nil
}

// checkSeedsAgree fails with Kind WrongCluster if a seed accepts the key and belongs to another cluster than source
// does, as the two sides of a restore do. It does not wait long for seeds that do not answer.
func (n *Node) checkSeedsAgree(seeds []string, source string, cluster eggs.ClusterID) error {
	ctx, cancel := progress.WithTimeout(n.ctx, probe.Timeout)
	defer cancel()
	var asking errgroup.Group
	for _, addr := range seeds {
		if addr == source {
			continue
		}
		asking.Go(func() error {
			if other := n.askSeed(ctx, addr).cluster; other != 0 && other != cluster {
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
	ctx, cancel := progress.WithTimeout(n.ctx, probe.Timeout)
	defer cancel()
	answers := make(chan error, len(seeds))
	for _, addr := range seeds {
		go func() {
			err := n.askSeed(ctx, addr).err
			if errors.Is(err, eggs.WrongCluster) {
				err = cmp.Or(n.supersededBy(addr), err)
			}
			answers <- err
		}()
	}
	for range seeds {
		select {
		case err := <-answers:
			if errors.Is(err, eggs.Version) || errors.Is(err, errSuperseded) {
				return err
			}
			if errors.Is(err, eggs.Permission) || errors.Is(err, eggs.WrongCluster) {
				return &eggs.Error{
					Op: "node.Join", Name: n.cfg.Data, Kind: eggs.WrongCluster,
					Err: fmt.Errorf("this data directory belongs to cluster %s, which goes on without --join: %w",
						n.dir.Identity().Cluster, err),
				}
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

func (n *Node) askSeed(ctx context.Context, addr string) seedAnswer {
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := n.dialRPC(ctx, addr)
	if err != nil {
		return seedAnswer{addr: addr, err: err}
	}
	defer conn.Close()
	return seedAnswer{addr: addr, node: eggs.NodeID(conn.Peer().Node), cluster: eggs.ClusterID(conn.Peer().Cluster)}
}

func (n *Node) hello() *wire.Hello {
	h := wire.NewHello(n.dir.Identity().ClusterID(), n.id, eggs.BuildVersion)
	h.Start = n.clones.start
	return h
}

// askLineage returns the status of the seed that has named the cluster. A joining node needs its lineage, and after a
// restore its facts, before it opens its disks.
func (n *Node) askLineage(seed string, cluster eggs.ClusterID) (*wire.NodeStatus, error) {
	st, err := n.prober().StatusAt(n.ctx, seed)
	switch {
	case err != nil:
		return nil, err
	case st.Cluster != uint64(cluster):
		return nil, eggs.E("node.Join", eggs.Unavailable, seed+" has changed its cluster")
	case st.Lineage.GetDrill():
		return nil, eggs.E("node.Join", eggs.WrongCluster, seed+" is a restore drill, which no node can join")
	case st.Lineage != nil && st.Facts.GetCluster() == 0:
		return nil, eggs.E("node.Join", eggs.Unavailable, seed+" does not know the restored cluster's disks yet")
	}
	return st, nil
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
		"this data directory belongs to cluster %s, and %s to cluster %s, which was restored from a backup of it: %w",
		n.dir.Identity().Cluster, seed, eggs.ClusterID(st.Cluster), errSuperseded)}
}
