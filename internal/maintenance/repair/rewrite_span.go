package repair

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// rewriteTries is how often a span is tried whose blocks are replaced by others meanwhile.
const rewriteTries = 3

// spanPlan is what a span is to become.
type spanPlan struct {
	client.SpanTarget
	files     []*rewriteFile // that the walk has found to have the span
	holder    *sharedHolder  // nil: the span is not shared
	contested bool           // a file that shares it may need another layout, so it only gains parity
}

// retry calls attempt, and again if repair or another rewriter has replaced the span's blocks meanwhile.
func (w *rewriteWalk) retry(ctx context.Context, b *client.BlockSpan, attempt func(*client.BlockSpan) (bool, error)) (
	rewritten bool, err error,
) {
	if w.cfg.Provisional && !b.Provisional {
		return false, nil
	}
	for range rewriteTries {
		if rewritten, err = attempt(b); err == nil || w.cfg.DryRun {
			return rewritten, err
		}
		now, rerr := reread(ctx, w.c, b)
		if fileGone(rerr) {
			return false, nil
		}
		if now == nil || slices.Equal(now.BlockIDs(), b.BlockIDs()) {
			break
		}
		b = now
	}
	return false, err
}

// attempt rewrites a span, relabels it or leaves it as it is.
func (w *rewriteWalk) attempt(ctx context.Context, b *client.BlockSpan, t spanPlan) (rewritten bool, err error) {
	switch {
	case w.cfg.Provisional && !b.Provisional, t.contested && narrow(b):
		return false, nil
	case w.cfg.Provisional && t.Parity.P <= b.Parity.P:
		if t.ByDefault || narrow(b) && t.Parity.P == b.Parity.P && t.Parity != b.Parity {
			return false, nil // the widener comes first
		}
		return false, w.relabel(ctx, b, t)
	case !t.Matches(b):
		return w.rewrite(ctx, b, t)
	case narrow(b) || b.Parity.P < safety.FullParity && b.Provisional != t.ByDefault:
		return false, w.relabel(ctx, b, t)
	}
	return false, nil
}

func narrow(b *client.BlockSpan) bool { return b.Want != eggs.Parity{} }

// addsParity reports whether more parity is all that a target changes about the safety of a span.
func addsParity(b *client.BlockSpan, t client.SpanTarget) bool {
	return !narrow(b) && t.Parity.D == b.Parity.D && t.Parity.P > b.Parity.P && t.Class == b.Class()
}

func (w *rewriteWalk) relabel(ctx context.Context, b *client.BlockSpan, t spanPlan) error {
	if err := w.checkStaysNarrow(ctx, b, t.files); err != nil {
		return err
	}
	if !w.cfg.DryRun {
		o := blocks.RewriteOptions{ReferencesEver: t.holder.proof()}
		if err := blocks.New(w.c).RelabelWith(ctx, b, t.SpanTarget, o); err != nil {
			return err
		}
	}
	w.totals.add(RewriteStats{Relabeled: 1})
	return nil
}

// rewrite gives a span new blocks, if they can be placed as the policy asks. A dry run makes the same checks.
func (w *rewriteWalk) rewrite(ctx context.Context, b *client.BlockSpan, t spanPlan) (rewritten bool, err error) {
	facts, err := w.facts.Get(ctx)
	if err != nil {
		return false, err
	}
	p := NewPlacement(w.c.Routes())
	perDomain := p.domainLimit(facts, t.SpanTarget)
	if w.cfg.Provisional && perDomain > int(t.Parity.P) && p.survivesDomain(b) {
		// The span would gain parity and no longer survive the loss of a failure domain. That is the operator's choice.
		if t.ByDefault {
			return false, eggs.E("", eggs.NoSpace, fmt.Sprintf("as %s it would not survive the loss of a failure "+
				"domain, as it does now", t.Parity))
		}
		return false, w.relabel(ctx, b, t)
	}
	if err := p.checkFits(t.SpanTarget, perDomain); err != nil {
		return false, err
	}
	need := newSpaceNeed(w.start, b, t.SpanTarget, perDomain)
	if need.accept, err = w.protectOthers(ctx, facts, b, t); err != nil {
		return false, err
	}
	if err := w.checkSpace(need); err != nil {
		return false, err
	}
	if w.cfg.DryRun {
		err = p.checkReadable(b)
	} else {
		err = w.upload(ctx, b, t, need)
	}
	if err != nil {
		return false, err
	}
	if w.demand != nil {
		w.demand.add(need, b)
	}
	w.totals.add(RewriteStats{
		Spans: 1, Bytes: uint64(t.size()), Changes: map[ParityChange]uint64{{b.Parity, t.Parity}: 1},
	})
	return true, nil
}

// protectOthers returns the spaceNeed.accept that protects other files and snapshots, or nil if none has the span.
func (w *rewriteWalk) protectOthers(ctx context.Context, facts *wire.Facts, b *client.BlockSpan, t spanPlan) (
	func([]*wire.RouteDisk) error, error,
) {
	check := checkHarmless
	if !t.contested { // a contested span only gains parity
		reason, err := w.retainedBy(ctx, t.files)
		if reason == "" || err != nil {
			return nil, err
		}
		check = func(before, after safety.Protection) error { return checkKeepsRedundancy(reason, before, after) }
	}
	topology := safety.NewTopology(facts, w.c.Routes())
	return func(disks []*wire.RouteDisk) error { return check(protections(topology, b, t.Parity, disks)) }, nil
}

// checkSpace judges a span by the free space at the start, so that the order of the spans does not matter.
func (w *rewriteWalk) checkSpace(need spaceNeed) error {
	if err := w.shortage[need.growth]; err != nil {
		return err
	}
	_, err := need.place(w.start, func(eggs.DiskID) int64 { return 0 })
	return err
}

// upload waits for space, and writes the new blocks.
func (w *rewriteWalk) upload(ctx context.Context, b *client.BlockSpan, t spanPlan, need spaceNeed) error {
	avoid, err := w.space.reserve(ctx, w.c, need)
	if err != nil {
		return err
	}
	var written []eggs.DiskID
	defer func() { w.space.release(need, written) }()
	if err := w.yield(ctx); err != nil {
		return err
	}
	return w.worker.reencode(ctx, b, need.blocks, t.size(), func() error {
		if !addsParity(b, t.SpanTarget) {
			if err := t.holder.checkUnchanged(ctx, w.c); err != nil {
				return err
			}
		}
		return blocks.New(w.c).RewriteWith(ctx, b, t.SpanTarget, blocks.RewriteOptions{
			PerDomain: need.perDomain, Avoid: avoid, ReferencesEver: t.holder.proof(),
			Chosen: func(disks []eggs.DiskID) { written = append(written, disks...) },
		})
	})
}

// size returns the bytes of all new blocks, including zeros.
func (t spanPlan) size() int64 { return t.BlockSize() * int64(t.Parity.Blocks()) }
