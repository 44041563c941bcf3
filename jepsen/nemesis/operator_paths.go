package nemesis

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"

	"eggsfs/jepsen/cluster"
)

// swapDisks stops one node or two, exchanges two of their disks, and starts them. Each disk must be served where it is.
func swapDisks(ctx context.Context, s *scenario) (remedy, error) {
	nodes := s.alive(s.rng)[:1+s.rng.IntN(2)]
	first, err := disksOf(nodes[0])
	if err != nil {
		return nil, err
	}
	second, err := disksOf(nodes[len(nodes)-1])
	if err != nil {
		return nil, err
	}
	a, b := first[0], second[1+s.rng.IntN(len(second)-1)]
	s.what = fmt.Sprintf("%s and %s", a, b)
	want, err := s.servedDisks(ctx)
	if err != nil {
		return nil, err
	}
	if want[a] == "" || want[b] == "" {
		return nil, fmt.Errorf("nemesis: %s are not both served: %v", s.what, want)
	}
	want[a], want[b] = want[b], want[a]
	for _, n := range nodes {
		if err := n.Stop(); err != nil {
			return nil, err
		}
	}
	if err := shell(nodes[0].Data, `mv "$1" swapped; mv "$2" "$1"; mv swapped "$2"`, a, b); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return nil, err
		}
	}
	const step = "swapped disks"
	for _, n := range nodes {
		s.check(step, n.WaitReady(ctx))
	}
	s.checkLogged(step, nodes[0], "disk "+want[a])
	s.check(step, s.waitServed(ctx, want))
	return func(context.Context) error { return nil }, nil // the disks stay where they are
}

// moveDataDir follows move-folder.md. The node must use its disks in the new directory, since the old one is deleted.
func moveDataDir(ctx context.Context, s *scenario) (remedy, error) {
	n := s.alive(s.rng)[0]
	from, to := n.Data, n.Data+"-moved"
	s.what = fmt.Sprintf("%s to %s", n.Name(), to)
	before, err := s.servedDisks(ctx)
	if err != nil {
		return nil, err
	}
	want := map[string]string{}
	for path, id := range before {
		want[strings.Replace(path, from+"/", to+"/", 1)] = id
	}
	if err := n.Stop(); err != nil {
		return nil, err
	}
	if err := shell(from, `cp -a . "$1"`, to); err != nil {
		return nil, err
	}
	n.Data = to
	const step = "a moved data directory"
	s.check(step, expectStartable(ctx, n))
	if err := startRemembered(n); err != nil {
		return nil, err
	}
	s.check(step, n.WaitReady(ctx))
	s.checkLogged(step, n, fmt.Sprintf("the data directory has moved from %s to %s", from, to))
	s.check(step, s.waitServed(ctx, want))
	return func(ctx context.Context) error {
		if err := s.waitHealthy(ctx); err != nil {
			return err
		}
		return os.RemoveAll(from)
	}, nil
}

// expectStartable fails unless 'eggsnode --check' accepts the node's data directory.
func expectStartable(ctx context.Context, n *cluster.Node) error {
	exit, err := n.Run(ctx, "eggsnode", "--data", n.Data, "--check")
	if err != nil {
		return err
	}
	return exit.Expect(0, "A start goes on as node")
}

// servedDisks returns the ids of the disks that are served, by path.
func (t *Target) servedDisks(ctx context.Context) (map[string]string, error) {
	all, err := t.list(ctx, "disk", "list")
	return servedByPath(all), err
}

func servedByPath(disks []member) map[string]string {
	served := map[string]string{}
	for _, d := range disks {
		if d.State == "ok" {
			served[d.Path] = d.ID
		}
	}
	return served
}

// waitServed waits until exactly these disks are served, at these paths.
func (t *Target) waitServed(ctx context.Context, want map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	return t.waitFor(ctx, "disk", fmt.Sprintf("the served disks are %v", want), func(all []member) bool {
		return maps.Equal(servedByPath(all), want)
	})
}
