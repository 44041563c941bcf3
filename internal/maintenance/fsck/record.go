package fsck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// The schedule of checks. A daily timer on every node asks for one, so each time is half a day short of whole days.
const (
	checkInterval = 156 * time.Hour // after a complete check: a week
	retryInterval = 12 * time.Hour  // after an incomplete one: a day
	longestRun    = 60 * time.Hour  // a check that has not reported its end by then has died
)

// recordTimeout bounds the reading and writing of the record, which is one sync on each node.
const recordTimeout = 30 * time.Second

// BeginScheduled reports whether a scheduled check is due, and if so tells the nodes that it begins. Two calls at the
// same moment may both begin one, which is harmless. None is due until some node can store the record.
func BeginScheduled(ctx context.Context, c *client.Client, now time.Time) (due bool, err error) {
	return updateRecord(ctx, c, func(r *wire.CheckRecord) bool { return begin(r, now) })
}

func begin(r *wire.CheckRecord, now time.Time) (due bool) {
	since := func(t int64) time.Duration { return now.Sub(time.Unix(0, t)).Abs() } // a clock may have been ahead
	pause := retryInterval
	if r.Running {
		pause = longestRun
	}
	if since(r.Completed) < checkInterval || since(r.Scheduled) < pause {
		return false
	}
	if r.Running {
		setFinding(r, incomplete("it did not finish"))
	}
	r.Scheduled = now.UnixNano()
	r.Running = true
	return true
}

// RunAndRecord is Run, and has the nodes report the remaining faults in the status. scheduled means that the check
// follows BeginScheduled. Nobody reads its output then, so the status also says if it was incomplete.
func RunAndRecord(ctx context.Context, cfg Config, scheduled bool) (*Report, error) {
	o := outcome{began: time.Now(), scheduled: scheduled, metadataOnly: cfg.Trees}
	o.report, o.err = Run(ctx, cfg)
	if _, err := updateRecord(context.WithoutCancel(ctx), cfg.Client, o.addTo); err != nil {
		o.report.Unchecked = append(o.report.Unchecked, display.ErrorText(err))
	}
	return o.report, o.err
}

// outcome is how a check has ended.
type outcome struct {
	report                  *Report
	err                     error
	began                   time.Time
	scheduled, metadataOnly bool
}

// addTo updates a record. Only a check of everything ends earlier findings. The texts name no files, since the status
// page needs no key.
func (o outcome) addTo(r *wire.CheckRecord) (changed bool) {
	complete := o.err == nil && len(o.report.Unchecked) == 0 && !o.metadataOnly
	switch {
	case complete:
		r.Findings = nil
		r.Completed = o.began.UnixNano()
	case o.scheduled:
		setFinding(r, incomplete("it could not examine everything"))
	}
	if o.scheduled || complete {
		r.Running = false
	}
	for _, f := range o.report.Faults {
		for _, p := range f.findings() {
			setFinding(r, p)
		}
	}
	return complete || o.scheduled || len(o.report.Faults) > 0
}

func incomplete(why string) *wire.Problem {
	return &wire.Problem{
		Code: health.CodeFsckIncomplete, What: "the weekly fsck is incomplete: " + why,
		Doing: "the timer tries again daily; 'eggs fsck' names the cause",
	}
}

// findings returns what the status says about a fault.
func (f *Fault) findings() (all []*wire.Problem) {
	left := f.Count - f.Repaired
	if left <= 0 || f.What == missingBlocks || f.What == contentLost { // the shards count these until their repair
		return nil
	}
	for _, node := range f.outvoted {
		all = append(all, &wire.Problem{
			Code: health.CodeReplicasDiffer, Subject: display.ShortID(node),
			What:  fmt.Sprintf("fsck has found that replicas of node %s differ from the others", display.ShortID(node)),
			Doing: "the node may give wrong answers: replace its data directory (docs/runbook/check.md)",
		})
	}
	if len(f.outvoted) > 0 && !f.tied {
		return all
	}
	p := &wire.Problem{
		Code: "fsck-faults", Subject: f.What, What: fmt.Sprintf("fsck has found faults: %s (%d)", f.What, left),
		Doing: "'eggs fsck' lists them, and ends this problem once they are repaired (docs/runbook/check.md)",
	}
	if f.What == leakedBlocks {
		p.Code = health.CodeLeakedBlocks
		p.Doing = "they only take space, and 'eggs fsck --repair' erases them (docs/runbook/check.md)"
	}
	if f.Advice == afterRestore {
		p.Doing = afterRestore
	}
	return append(all, p)
}

// setFinding adds a finding, or replaces the one with its code and subject.
func setFinding(r *wire.CheckRecord, p *wire.Problem) {
	same := func(old *wire.Problem) bool { return old.Code == p.Code && old.Subject == p.Subject }
	r.Findings = append(slices.DeleteFunc(r.Findings, same), p)
}

// updateRecord changes the newest record, and gives it to all nodes that answer. One copy suffices for the status.
func updateRecord(ctx context.Context, c *client.Client, change func(*wire.CheckRecord) bool) (stored bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return false, fmt.Errorf("reading the record of fsck from the nodes: %w", err)
	}
	r := cmp.Or(health.NewestCheck(st.Nodes), &wire.CheckRecord{})
	if !change(r) {
		return false, nil
	}
	// The time orders this record after one that only a node has which is down.
	r.Sequence = max(r.Sequence+1, uint64(time.Now().UnixNano()))
	accepted := make([]bool, len(st.Nodes))
	var all errgroup.Group
	for i, n := range st.Nodes {
		all.Go(func() error {
			node := eggs.NodeID(n.Id)
			_, err := c.CallNode(ctx, node, wire.MethodRecordCheck, r, func() wire.Message { return &wire.Empty{} })
			accepted[i] = err == nil
			if err == nil {
				return nil
			}
			return fmt.Errorf("storing the record of fsck on node %s: %w", node, err)
		})
	}
	err = all.Wait()
	if slices.Contains(accepted, true) {
		return true, nil
	}
	return false, err
}
