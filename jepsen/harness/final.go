package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/workload"
)

// checkFinalState heals all faults. Then it checks that every group works, reads what the workloads have written, and
// runs fsck.
func (r *run) checkFinalState(ctx context.Context) {
	begin := r.rec.Now()
	err := r.heal(ctx)
	r.phase("heal", begin)
	r.expect("heal", "every node is ready", err)
	if err != nil {
		return
	}
	begin = r.rec.Now()
	err = workload.CheckLive(ctx, r.clients[0])
	r.phase("liveness", begin)
	r.expect("liveness", "every group answers writes", err)
	if err != nil {
		return
	}
	begin = r.rec.Now()
	fctx, cancel := context.WithTimeout(ctx, finalLimit)
	defer cancel()
	r.recordFinalStates(fctx)
	if r.onlySharing() { // the clients of other workloads may die without a watchdog, and keep theirs for an hour
		r.expect("registrations", "none is left", r.noRegistrations(fctx))
	}
	r.expect("fsck", "metadata and disks fit together", r.fsck(fctx))
	if slices.Contains(r.o.Workloads, "datasets") {
		text, err := r.countSegments()
		r.expect("segments", text, err)
	}
	if r.hasStreams() {
		r.expect("corrected spans", "the nodes had none to widen or spread", r.noCorrectedSpans())
	}
	r.phase("final", begin)
	r.expect("panics", "no node has panicked", r.panics())
	if r.o.Brief {
		return
	}
	begin = r.rec.Now()
	if err := r.startMissing(fctx); err != nil {
		r.expect("nodes in the end", "", err)
	}
	r.expect("nothing left", "after removal and collection nothing is left, in shards or on disks", r.empty(ctx))
	r.phase("empty", begin)
}

// recordFinalStates calls Final of each workload. The sharing workloads mostly wait in it, so they do that together.
func (r *run) recordFinalStates(ctx context.Context) {
	errs := make([]error, len(r.loads))
	var wg sync.WaitGroup
	for i, w := range r.loads {
		r.say("final state of %s", w.Name())
		r.envs[i].Faults = faultEvents(r.rep.Faults)
		if wg.Go(func() { errs[i] = w.Final(ctx, r.envs[i]) }); !workload.Shares(w.Name()) {
			wg.Wait()
		}
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			r.expect(r.loads[i].Name()+": final state", "", err)
		}
	}
}

// countSegments fails if no block is in a segment. Nodes fall back to block files silently, and faults and checks would
// not notice if they could not read the format.
func (r *run) countSegments() (string, error) {
	count := map[bool]int{} // by InSegment
	for _, n := range r.cluster.Nodes() {
		blocks, err := r.target.Dir(n).Blocks()
		if err != nil {
			return "", err
		}
		for _, b := range blocks {
			count[b.InSegment]++
		}
	}
	text := fmt.Sprintf("%d blocks are in segments, %d in files", count[true], count[false])
	if count[true] == 0 {
		return "", errors.New(text)
	}
	return text, nil
}

// panics looks for a panic in the nodes' logs: after a restart nothing else would show it.
func (r *run) panics() error {
	for _, n := range r.cluster.Nodes() {
		log, err := os.ReadFile(n.Log())
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(log)) {
			if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
				return fmt.Errorf("%s: %s", n.Name(), strings.TrimSpace(line))
			}
		}
	}
	return nil
}

// fsck runs eggs fsck until it finds no fault: blocks that were lost with a disk count as faults until they are
// rebuilt. A node that has ended meanwhile, since it found damage late, is started or repaired first.
//
// A record of a segment whose header has rotted can vanish at a restart. Only a read or a scrub has it rebuilt.
func (r *run) fsck(ctx context.Context) error {
	rotted := slices.ContainsFunc(r.rep.Faults, func(f nemesis.Injected) bool {
		return f.Kind == "rot-blocks" || f.Kind == "unreadable-blocks"
	})
	for end := time.Now().Add(repairLimit); ; {
		err := r.startMissing(ctx)
		if err == nil {
			_, err = r.cluster.Eggs(ctx, "fsck")
		}
		if err == nil || time.Now().After(end) || ctx.Err() != nil {
			return err
		}
		if rotted {
			_, _ = r.cluster.Eggs(ctx, "scrub") // if it fails, so does fsck
		}
		time.Sleep(time.Second)
	}
}

// heal ends every fault.
func (r *run) heal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, healLimit)
	defer cancel()
	r.say("heal")
	if n := r.cluster.Network(); n != nil {
		if err := n.HealAll(); err != nil {
			return err
		}
	}
	for _, d := range r.disks {
		d.SetFault(nil)
	}
	for _, n := range r.cluster.Nodes() {
		n.Resume()
	}
	for _, m := range r.mounts {
		if err := m.Start(); err != nil {
			return err
		}
	}
	if err := r.startMissing(ctx); err != nil {
		return err
	}
	return r.target.Finish(ctx)
}

// startMissing starts the nodes that do not run. A node can end long after its state was damaged, when it reads that
// part.
func (r *run) startMissing(ctx context.Context) error {
	var down []*cluster.Node
	for _, n := range r.cluster.Nodes() {
		if !n.Removed() && !n.Running() {
			down = append(down, n)
		}
	}
	if r.hasDrives() && len(down) > 0 {
		return fmt.Errorf("%s has ended, which no fault of this run allows: %v", down[0].Name(), down[0].Err())
	}
	if err := r.target.Start(ctx, down); err != nil {
		return err
	}
	for _, n := range down {
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return r.cluster.WaitReady(ctx)
}
