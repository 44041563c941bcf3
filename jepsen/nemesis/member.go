package nemesis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
)

// Limits for healing a fault, on a busy machine and while there are other faults.
const (
	// memberLimit is for a node that joins, is drained, or is replaced. 'node remove --lost' has to wait until other
	// faults let it count the files. The new node gets its replicas meanwhile, so a replacement can take two rounds of
	// placement, of a minute each.
	memberLimit = 4 * time.Minute
	drainLimit  = time.Minute            // of memberLimit
	readyLimit  = 20 * time.Second       // a node starts
	pollEvery   = 200 * time.Millisecond // between two listings of the members
	flippedBits = 40                     // of a log or state: some are in space that nobody reads
)

// memberKinds change who belongs to the cluster, and what a node remembers of it.
var memberKinds = []Kind{
	{
		"grow", "a node joins, takes its share, is drained and removed", Many, "process", grow,
	},
	{
		"replace", "one node loses its data directory and joins under a new id; the old identity is declared lost",
		Five, "process", replace,
	},
	{
		"rot-log", "bits flip in one node's Raft log or state; it must say so, and is repaired by the runbook", Many,
		"process", corruptLog,
	},
	{
		"rot-tables", "bits flip in the state of a node that runs; it ends when it meets them, and is repaired", Many,
		"process", corruptTables,
	},
}

// member is what `eggs node list` and `eggs disk list` say of one.
type member struct {
	ID, Address, State, Node, Path string
}

// list asks for the members, the disks or the files under construction, by the command that lists them.
func (t *Target) list(ctx context.Context, command ...string) ([]member, error) {
	out, err := t.Cluster.Eggs(ctx, append(command, "-o", "json")...)
	if err != nil {
		return nil, err
	}
	var all []member
	return all, json.Unmarshal(out, &all)
}

// waitFor lists members or disks repeatedly, until ok accepts the list.
func (t *Target) waitFor(ctx context.Context, what, want string, ok func([]member) bool) error {
	for {
		all, err := t.list(ctx, what, "list")
		if err == nil && ok(all) {
			return nil
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return fmt.Errorf("nemesis: not in time: %s: %+v (%w)", want, all,
				errors.Join(err, ctx.Err()))
		}
	}
}

// detached returns a context for what must be finished even if the run's time is over.
func detached(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), memberLimit)
}

// grow adds a node for a while. Other faults do not hit it.
func grow(ctx context.Context, t *Target, _ *rand.Rand) (*activeFault, error) {
	n, err := t.Cluster.Add()
	if err != nil {
		return nil, err
	}
	t.leaveAlone(n)
	if err := n.Start(); err != nil {
		return nil, err
	}
	return &activeFault{what: n.Name() + " joins", heal: func() error {
		ctx, cancel := detached(ctx)
		defer cancel()
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
		drain, stop := context.WithTimeout(ctx, drainLimit)
		defer stop()
		if err := t.retry(drain, "node", "drain", n.Addr); err != nil {
			// Unfinished files of writers that were killed stay there for hours, and so must the node.
			if files, terr := t.list(ctx, "transient-files"); terr == nil && len(files) > 0 {
				return nil
			}
			return err
		}
		if err := t.retry(ctx, "node", "remove", n.Addr); err != nil {
			return err
		}
		n.SetRemoved()
		_ = n.Stop() // it may have ended by itself, as it is no member any more
		return nil
	}}, nil
}

// retry runs an eggs command until it succeeds: other faults may make it fail.
func (t *Target) retry(ctx context.Context, args ...string) error {
	for previous := error(nil); ; {
		_, err := t.Cluster.Eggs(ctx, args...)
		if err == nil {
			return nil
		}
		if !backoff.Sleep(ctx, pollEvery) { // the last attempt was probably killed, and says nothing
			return errors.Join(previous, err)
		}
		previous = err
		t.restartStalled()
	}
}

// restartStalled does what a service manager does for nodes that have ended because a commit took too long. On an
// overloaded machine that happens without a fault, so no heal would start them, and a removal would lack its majority.
func (t *Target) restartStalled() {
	for _, n := range t.Cluster.Nodes() {
		if !n.Running() && !n.Removed() && strings.Contains(n.LastLog(), "the disk stalls") {
			_ = n.Start() // the final heal reports a node that can't start
		}
	}
}

// recovered fails while spans lack blocks because of an earlier fault. It fails also while spans that were written
// with nodes down have more blocks on one node than they have parity. Another loss would then destroy data, which
// EggsFS never promised to survive.
func (t *Target) recovered(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	out, err := t.Cluster.Eggs(ctx, "fsck", "-o", "json")
	if err != nil || strings.Contains(string(out), "spans crowd") || strings.Contains(string(out), "on retired disks") {
		return fmt.Errorf("%w: the cluster has not recovered from another fault: %s %v", errSkipped, out, err)
	}
	return nil
}

// replace deletes a node's data directory. The node joins under a new id, and its old identity is declared lost.
func replace(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	n := t.damageable(rng)
	if n.Damage() != "" {
		return nil, fmt.Errorf("%w: %s is damaged already", errSkipped, n.Name())
	}
	old, err := t.memberAt(ctx, n)
	if err != nil {
		return nil, fmt.Errorf("%w: who %s is cannot be known: %w", errSkipped, n.Name(), err)
	}
	if err := t.recovered(ctx); err != nil {
		return nil, err
	}
	t.mu.Lock()
	t.replaced = true
	t.mu.Unlock()
	n.Kill()
	if err := shell(n.Data, `find . -mindepth 1 -delete && sync .`); err != nil {
		return nil, err
	}
	return &activeFault{what: n.Name() + " has lost everything", heal: func() error {
		ctx, cancel := detached(ctx)
		defer cancel()
		if err := n.Start(); err != nil {
			return err
		}
		return t.replaceMember(ctx, n, old)
	}}, nil
}

// replaceMember waits until n is a member under a new id, and declares the old id lost.
func (t *Target) replaceMember(ctx context.Context, n *cluster.Node, old string) error {
	err := t.waitFor(ctx, "node", n.Name()+" has joined under a new id", func(all []member) bool {
		return slices.ContainsFunc(all, func(m member) bool { return m.Address == n.Addr && m.ID != old })
	})
	if err == nil {
		err = t.retry(ctx, "node", "remove", "--lost", old)
	}
	for err == nil {
		if err = n.WaitReady(ctx); err == nil {
			break
		}
		if causedByOther(err) && backoff.Sleep(ctx, pollEvery) { // the end of the other fault may start the node, too
			err = n.Start()
		}
	}
	if err != nil {
		return err
	}
	return t.waitFor(ctx, "node", old+" is replaced", func(all []member) bool {
		return len(all) > 0 && !slices.ContainsFunc(all, func(m member) bool { return m.ID == old })
	})
}

// memberAt returns the id of the member at n's address.
func (t *Target) memberAt(ctx context.Context, n *cluster.Node) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	id := ""
	err := t.waitFor(ctx, "node", "a member at "+n.Addr, func(all []member) bool {
		for _, m := range all {
			if m.Address == n.Addr {
				id = m.ID
			}
		}
		return id != ""
	})
	return id, err
}
