package nemesis

import (
	"context"
	"fmt"
	"net"
	"os"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
)

// cloneNode copies a running node's data directory and disks to another machine and starts the copy, which must refuse.
// Then it starts the copy again in one of two situations in which the copy can't ask its original.
func cloneNode(ctx context.Context, s *scenario) (remedy, error) {
	n := s.alive(s.rng)[0]
	clone, err := s.spareMachine()
	if err != nil {
		return nil, err
	}
	if err := os.RemoveAll(clone.Data); err != nil {
		return nil, err
	}
	n.Pause() // as for a snapshot of a virtual machine
	err = shell(n.Data, `cp -a . "$1"`, clone.Data)
	n.Resume()
	if err != nil {
		return nil, err
	}
	if err := startRemembered(clone); err != nil {
		return nil, err
	}
	s.what = n.Name() + " beside its original"
	served := true
	switch {
	case !s.checkRefusal(ctx, "the start of a clone", clone, "is already running at "+n.Addr):
	case s.rng.IntN(2) == 0:
		s.what += ", then cut off"
		err = s.startCloneCutOff(ctx, n, clone)
	default:
		s.what += ", then in its place"
		served, err = s.startOutdatedClone(ctx, n, clone)
	}
	s.cloneServed = s.cloneServed || served
	return func(ctx context.Context) error { // clones.md; Finish does the rest
		clone.Kill()
		if err := n.Start(); err != nil {
			return err
		}
		return n.WaitReady(ctx)
	}, err
}

// spareMachine returns a node that is no member, with an address and a data directory of its own.
func (t *Target) spareMachine() (*cluster.Node, error) {
	if t.spare == nil {
		n, err := t.Cluster.Add()
		if err != nil {
			return nil, err
		}
		n.SetRemoved()
		t.spare = n
	}
	return t.spare, nil
}

// startCloneCutOff starts the clone while it reaches no node. When the network is back it must end, and the original
// must not.
func (s *scenario) startCloneCutOff(ctx context.Context, n, clone *cluster.Node) error {
	err := s.whileCutOff(clone, func() error {
		if err := startRemembered(clone); err != nil {
			return err
		}
		return waitListening(ctx, clone)
	})
	if err != nil {
		return err
	}
	const step = "a clone that meets its original"
	s.checkRefusal(ctx, step, clone, "and started there first")
	if !n.Running() {
		s.check(step, fmt.Errorf("the original has ended: %s", n.LogTail()))
	}
	return nil
}

// waitListening waits until a node accepts connections. It has passed the checks of its start by then.
func waitListening(ctx context.Context, n *cluster.Node) error {
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", n.Addr)
		if err == nil {
			return conn.Close()
		}
		if !n.Running() || !backoff.Sleep(ctx, pollEvery) {
			return fmt.Errorf("nemesis: %s does not listen: %w: %s", n.Name(), err, n.LogTail())
		}
	}
}

// startOutdatedClone restarts the original, which makes the clone outdated, and kills it. Then it starts the clone,
// like a machine that was reverted to a snapshot. It reports whether the clone has run.
func (s *scenario) startOutdatedClone(ctx context.Context, n, clone *cluster.Node) (bool, error) {
	if err := n.Stop(); err != nil {
		return false, err
	}
	if err := n.Start(); err != nil {
		return false, err
	}
	if err := n.WaitReady(ctx); err != nil {
		return false, err
	}
	n.Kill()
	if err := startRemembered(clone); err != nil {
		return false, err
	}
	return !s.checkRefusal(ctx, "the start of an outdated clone", clone, "this data directory is an outdated copy"), nil
}
