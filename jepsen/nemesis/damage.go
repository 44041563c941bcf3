package nemesis

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/jepsen/cluster"
)

// corruptLog kills a node, flips bits in its log, its journal or its state, and starts it. The node must not go on
// with wrong data: it refuses to start, and Target.Start repairs it.
func corruptLog(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	n := t.damageable(rng)
	if n.Damage() != "" {
		return nil, fmt.Errorf("%w: %s is damaged already", errSkipped, n.Name())
	}
	n.Kill()
	d := t.Dir(n)
	part := []string{"raft.log", "raft.log.journal", "state"}[rng.IntN(3)]
	paths, err := d.Files(part)
	if err != nil || len(paths) == 0 {
		return nil, fmt.Errorf("nemesis: %s has no %s to damage (%w)", n.Name(), part, err)
	}
	for range flippedBits {
		err := flipBit(d, paths[rng.IntN(len(paths))], rng)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an empty file
			return nil, err
		}
	}
	return &activeFault{
		what: fmt.Sprintf("%s: %d bits of %s", n.Name(), flippedBits, part),
		heal: func() error {
			ctx, cancel := detached(ctx)
			defer cancel()
			return t.Start(ctx, []*cluster.Node{n})
		},
	}, nil
}

// corruptTables flips bits in the tables of a node's state while it runs. When a read or a compaction finds one, the
// node must end. A node that has found none when the fault is over is replaced anyway, or it would end later.
func corruptTables(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	n := t.damageable(rng)
	if !n.Running() {
		return nil, fmt.Errorf("%w: %s does not run", errSkipped, n.Name())
	}
	old, err := t.memberAt(ctx, n)
	if err != nil {
		return nil, fmt.Errorf("%w: who %s is cannot be known: %w", errSkipped, n.Name(), err)
	}
	tables, err := t.tables(n)
	if err == nil && len(tables) == 0 { // all is in memory still: a restart writes it down
		_ = n.Stop() // another fault may have ended it
		if err := t.Start(ctx, []*cluster.Node{n}); err != nil {
			return nil, err
		}
		tables, err = t.tables(n)
	}
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 {
		return nil, fmt.Errorf("%w: %s has no tables yet", errSkipped, n.Name())
	}
	for i := range max(flippedBits, len(tables)) {
		err := flipBit(t.Dir(n), tables[i%len(tables)], rng)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // compacted since
			return nil, err
		}
	}
	return &activeFault{what: fmt.Sprintf("%s: bits of %d tables", n.Name(), len(tables)), heal: func() error {
		ctx, cancel := detached(ctx)
		defer cancel()
		t.repairing.Lock()
		defer t.repairing.Unlock()
		if n.Damage() != "" {
			return t.repair(ctx, n)
		}
		if now, err := t.memberAt(ctx, n); err == nil && now != old {
			return nil // the end of another fault has met the damage and repaired it
		}
		n.Kill()
		return t.rejoin(ctx, n, old)
	}}, nil
}

// tables lists the table files of a node's state.
func (t *Target) tables(n *cluster.Node) ([]string, error) {
	all, err := t.Dir(n).Files("state")
	return slices.DeleteFunc(all, func(p string) bool { return filepath.Ext(p) != ".sst" }), err
}

// repair does what the runbook says for a node whose log or state is damaged: it moves the data directory away, has the
// node join under a new id with its disks, and declares the old id lost.
func (t *Target) repair(ctx context.Context, n *cluster.Node) error {
	if words := n.Damage(); !strings.Contains(words, n.Data) {
		return fmt.Errorf("nemesis: %s is damaged and does not say where: %s", n.Name(), words)
	}
	old, err := t.memberAt(ctx, n)
	if err != nil {
		return err
	}
	return t.rejoin(ctx, n, old)
}

// rejoin has a node that does not run join under a new id, with the disks of the old one.
func (t *Target) rejoin(ctx context.Context, n *cluster.Node, old string) error {
	aside := fmt.Sprintf("damaged-%s", old)
	err := shell(n.Data, `mkdir -p "$1"
		find . -mindepth 1 -maxdepth 1 ! -name "damaged-*" -exec mv {} "$1" \;
		sync "$1" .`, aside)
	if err != nil {
		return err
	}
	// A node that is repaired for the second time has its disks where the first time left them.
	disks, err := filepath.Glob(filepath.Join(n.Data, "damaged-*", "blocks", "*"))
	if err != nil || len(disks) == 0 {
		return fmt.Errorf("nemesis: %s has no disks to bring along (%w)", n.Name(), err)
	}
	var args []string
	for _, d := range disks {
		args = append(args, "--disk", d)
	}
	if err := n.StartWith(args...); err != nil {
		return err
	}
	if err := t.waitDisksMoved(ctx, disks, old); err != nil {
		return err
	}
	return t.replaceMember(ctx, n, old)
}

// waitDisksMoved waits until the disks at some paths are served by another node than old.
func (t *Target) waitDisksMoved(ctx context.Context, disks []string, old string) error {
	return t.waitFor(ctx, "disk", "the disks are at the new node", func(all []member) bool {
		served := 0
		for _, m := range all {
			serves := m.State == "ok" || m.State == "corrupting" // after the fault rot-blocks
			if slices.Contains(disks, m.Path) && serves && m.Node != old {
				served++
			}
		}
		return served == len(disks)
	})
}

// shell runs a script in a directory, as a process of its own: this process may be the one that serves the directory's
// file system. The script itself changes to the directory. If os/exec did it, this process would be blocked in fork
// until the directory answers, and so it would never answer.
func shell(dir, script string, args ...string) error {
	cmd := exec.Command("sh", append([]string{"-ec", `cd "$0"; ` + script, dir}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nemesis: %s: %w: %s", script, err, out)
	}
	return nil
}

// repairOnce repairs a damaged node, unless the end of another fault has just done so.
func (t *Target) repairOnce(ctx context.Context, n *cluster.Node) error {
	t.repairing.Lock()
	defer t.repairing.Unlock()
	if n.Damage() == "" {
		return nil
	}
	ctx, cancel := detached(ctx)
	defer cancel()
	return t.repair(ctx, n)
}
