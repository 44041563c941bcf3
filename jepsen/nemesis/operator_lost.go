package nemesis

import (
	"context"
	"path/filepath"
	"slices"

	"eggsfs/jepsen/cluster"
)

// lostNode is a node that has lost its data directory, except for the disks in it.
type lostNode struct {
	*cluster.Node
	id    string // that it had
	disks []string
}

// lose kills a node and deletes its metadata.
func (s *scenario) lose(ctx context.Context, n *cluster.Node) (l lostNode, err error) {
	l.Node = n
	if l.id, err = s.memberAt(ctx, n); err != nil {
		return l, err
	}
	if l.disks, err = disksOf(n); err != nil {
		return l, err
	}
	return l, l.wipe()
}

// wipe kills what runs on the data directory, and deletes everything in it but the disks.
func (l lostNode) wipe() error {
	l.Kill()
	return shell(l.Data, `find . -mindepth 1 -maxdepth 1 ! -name blocks -exec rm -r {} +`)
}

// replaceLost follows node-lost.md: a new node joins with the disks, and then the old one is declared lost.
func (s *scenario) replaceLost(ctx context.Context, l lostNode) error {
	if err := l.Start(); err != nil {
		return err
	}
	if err := s.waitDisksMoved(ctx, l.disks, l.id); err != nil {
		return err
	}
	return s.replaceMember(ctx, l.Node, l.id)
}

// emptyNode starts a node on an empty data directory. The first node has no --join and must refuse to create a second
// cluster. Any other node must join under a new id and bring its disks.
func emptyNode(ctx context.Context, s *scenario) (remedy, error) {
	n := s.Cluster.Node(0)
	if s.rng.IntN(2) == 0 {
		n = s.alive(s.rng)[0]
	}
	l, err := s.lose(ctx, n)
	if err != nil {
		return nil, err
	}
	if n.Index > 0 {
		s.what = n.Name() + " with --join"
		if err := n.Start(); err != nil {
			return nil, err
		}
		s.check("the start of an emptied node", s.waitDisksMoved(ctx, l.disks, l.id))
		return func(ctx context.Context) error { return s.replaceMember(ctx, n, l.id) }, nil
	}
	s.what = n.Name() + " without --join"
	if err := n.StartOnce(n.Settings()...); err != nil {
		return nil, err
	}
	const step = "the start of the emptied first node"
	if s.checkRefusal(ctx, step, n, "refusing to create a new cluster") {
		s.checkNoIdentity(step, n)
	}
	return func(ctx context.Context) error {
		if err := l.wipe(); err != nil {
			return err
		}
		return s.replaceLost(ctx, l)
	}, nil
}

// backup is the file that Prepare writes.
func (t *Target) backup() string { return filepath.Join(filepath.Dir(t.Cluster.Key()), "eggs.backup") }

// restoreBeside restores the backup on a node that has lost its data directory, and starts the copy at the node's
// address.
func restoreBeside(ctx context.Context, s *scenario) (remedy, error) {
	n := s.alive(s.rng)[0]
	s.what = "on " + n.Name()
	l, err := s.lose(ctx, n)
	if err != nil {
		return nil, err
	}
	// The copy has no status page, where the workload "replicas" would take its groups for the cluster's.
	flags := append(n.Settings(), "--http", "off")
	if err := s.restore(ctx, n, flags); err != nil {
		return nil, err
	}
	if err := n.StartOnce(flags...); err != nil {
		return nil, err
	}
	aside := n.Data + ".disks"
	refused := s.checkRefusal(ctx, "the start of the copy on the old disks", n, "the cluster of the backup still runs")
	if refused {
		// On new disks the copy may run, as a separate cluster. The workloads' clients keep dialling its address.
		if err := shell(n.Data, `mv blocks "$1"`, aside); err != nil {
			return nil, err
		}
		if err := n.StartOnce(flags...); err != nil {
			return nil, err
		}
		if s.check("the start of the copy on new disks", n.WaitReady(ctx)) {
			s.check("the addresses of both clusters", s.expectTwoClusters(ctx, n))
		}
	}
	return func(ctx context.Context) error {
		if err := l.wipe(); err != nil {
			return err
		}
		if refused {
			if err := shell(n.Data, `rm -rf blocks; mv "$1" blocks`, aside); err != nil {
				return err
			}
		}
		return s.replaceLost(ctx, l)
	}, nil
}

// restore runs 'eggs restore' on a node's machine. That must be refused, and must succeed while the machine is cut off.
func (s *scenario) restore(ctx context.Context, n *cluster.Node, flags []string) error {
	args := slices.Concat([]string{"restore", s.backup(), "--data", n.Data, "--"}, flags)
	exit, err := n.Run(ctx, "eggs", args...)
	if err != nil {
		return err
	}
	const step = "a restore beside the running cluster"
	s.check(step, exit.Expect(1, "the cluster of the backup still runs"))
	if exit.Code == 0 {
		return nil
	}
	s.checkNoIdentity(step, n)
	return s.whileCutOff(n, func() error {
		exit, err := n.Run(ctx, "eggs", args...)
		if err != nil {
			return err
		}
		return exit.Expect(0, "the restored cluster has the new id")
	})
}

// expectTwoClusters fails unless a new client refuses the addresses of all nodes.
func (s *scenario) expectTwoClusters(ctx context.Context, n *cluster.Node) error {
	exit, err := n.Run(ctx, "eggs", append(s.Cluster.ClientFlags(), "ls", "/")...)
	if err != nil {
		return err
	}
	return exit.Expect(5, "the addresses belong to two clusters")
}
