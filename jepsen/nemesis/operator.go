package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/netns"
)

// Time limits, on a busy machine.
const (
	exitLimit = 30 * time.Second // until a node that must refuse to run has ended
	// remedyLimit is for a remedy and the repair after it. The longest one replaces all replicas of a node while the
	// workloads run, which takes half a minute on two cores, and over two minutes if other programs saturate them.
	remedyLimit = 5 * time.Minute
)

const (
	operatorClass = "operator"
	restoreKind   = "restore-beside"
)

// operatorKinds are mistakes of an operator. Each checks how EggsFS reacts, and is healed as the runbook says. Other
// faults would change the reaction, so a schedule has either these or others.
var operatorKinds = []Kind{
	{
		restoreKind, "a backup is restored on one lost node while the others serve, then again while it is cut off",
		Many | Network, operatorClass, mistake(restoreBeside),
	},
	{
		"empty-node", "a node, often the first, starts with its settings, disks and key, and an empty data directory",
		Many, operatorClass, mistake(emptyNode),
	},
	{
		"clone-node", "a copy of a node starts beside it, then while it is cut off or in place of the newer original",
		Many | Network, operatorClass, mistake(cloneNode),
	},
	{
		"swap-disks", "two disks, of one node or of two, are at each other's paths after a restart",
		Many, operatorClass, mistake(swapDisks),
	},
	{
		"move-folder", "a node's data directory is copied and started at another path, and the old one is deleted",
		Many, operatorClass, mistake(moveDataDir),
	},
}

// Operator reports whether the fault is a mistake of an operator.
func (k Kind) Operator() bool { return k.class == operatorClass }

// Prepare makes what the steps need, before the workloads start: a backup that lacks all that they write.
func (t *Target) Prepare(ctx context.Context, steps []Step) error {
	if !slices.ContainsFunc(steps, func(s Step) bool { return s.Kind == restoreKind }) {
		return nil
	}
	_, err := t.Cluster.Eggs(ctx, "backup", t.backup())
	return err
}

// Finish completes the remedies after the workloads have ended. It scrubs if a clone may have taken blocks: a scrub
// takes one file at a time, and would not catch up with the workloads.
func (t *Target) Finish(ctx context.Context) error {
	if !t.cloneServed {
		return nil
	}
	_, err := t.Cluster.Eggs(ctx, "scrub", "/")
	return err
}

// Mistakes reports whether the steps are operator mistakes.
func Mistakes(steps []Step) bool { return len(steps) > 0 && kindNamed(steps[0].Kind).Operator() }

// scenario is one mistake in progress. A wrong reaction does not end it, so that the checkers see what is lost.
type scenario struct {
	*Target
	rng   *rand.Rand
	what  string
	wrong []error
}

// remedy is what the runbook says to do after a mistake.
type remedy func(ctx context.Context) error

// mistake makes the injector of a scenario. The fault is healed when the status is healthy after the remedy.
func mistake(play func(ctx context.Context, s *scenario) (remedy, error)) injector {
	return func(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		s := &scenario{Target: t, rng: rng}
		playing, cancel := detached(ctx)
		defer cancel()
		fix, err := play(playing, s)
		if err != nil {
			return nil, errors.Join(append(s.wrong, err)...)
		}
		return &activeFault{what: s.what, heal: func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), remedyLimit)
			defer cancel()
			err := fix(ctx)
			if err == nil {
				err = t.waitHealthy(ctx)
			}
			return errors.Join(append(s.wrong, err)...)
		}}, nil
	}
}

// waitHealthy waits until 'eggs status' says healthy. Its error has the last status.
func (t *Target) waitHealthy(ctx context.Context) error {
	var last error
	for {
		_, err := t.Cluster.Eggs(ctx, "status", "--exit-code")
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !backoff.Sleep(ctx, time.Second) {
			return fmt.Errorf("nemesis: the cluster does not become healthy: %w", last)
		}
	}
}

// check records err as a wrong reaction to a step, and reports whether the reaction was right.
func (s *scenario) check(step string, err error) bool {
	if err != nil {
		s.wrong = append(s.wrong, fmt.Errorf("wrong reaction to %s: %w", step, err))
	}
	return err == nil
}

// checkRefusal checks that a node that was started ends by itself with a failure and the message.
func (s *scenario) checkRefusal(ctx context.Context, step string, n *cluster.Node, message string) bool {
	ctx, cancel := context.WithTimeout(ctx, exitLimit)
	defer cancel()
	exit, err := n.WaitExit(ctx)
	if err == nil {
		err = exit.Expect(1, message)
	}
	return s.check(step, err)
}

// checkLogged checks that a node has logged the text since its last start.
func (s *scenario) checkLogged(step string, n *cluster.Node, text string) {
	if !strings.Contains(n.LastLog(), text) {
		s.check(step, fmt.Errorf("%s has not logged %q; see %s", n.Name(), text, n.Log()))
	}
}

// checkNoIdentity checks that a refused step has not made the data directory a node's.
func (s *scenario) checkNoIdentity(step string, n *cluster.Node) {
	if _, err := os.Stat(filepath.Join(n.Data, "node.json")); err == nil {
		s.check(step, fmt.Errorf("it has written node.json in %s", n.Data))
	}
}

// whileCutOff calls f while a machine and the cluster's other nodes can't reach each other.
func (s *scenario) whileCutOff(n *cluster.Node, f func() error) error {
	network, pairs := s.Cluster.Network(), netns.Between([]int{n.Index}, s.aliveNodes(s.rng))
	if err := network.Cut(pairs); err != nil {
		return err
	}
	return errors.Join(f(), network.Heal(pairs))
}

// startRemembered starts a node without --block-services, so that it uses the disks that its data directory remembers.
func startRemembered(n *cluster.Node) error {
	flags := n.Settings()
	if i := slices.Index(flags, "--block-services"); i >= 0 {
		flags = slices.Delete(flags, i, i+2)
	}
	return n.StartOnce(flags...)
}

// disksOf returns the paths of a node's disks.
func disksOf(n *cluster.Node) ([]string, error) {
	disks, err := filepath.Glob(filepath.Join(n.Data, "blocks", "*"))
	if err != nil || len(disks) < 2 {
		return nil, fmt.Errorf("nemesis: %s has the disks %v, and needs two or more (%w)", n.Name(), disks, err)
	}
	return disks, nil
}
