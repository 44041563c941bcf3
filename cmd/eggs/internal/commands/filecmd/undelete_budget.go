package filecmd

import (
	"context"
	"slices"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
)

// warnOfBudget tells the user of a budget if the restore of a path may have missed an erased version: up to protocol
// 29 those left no name, and the mounts of that time omit them. failure is that of the restore.
func (r *undeleteReport) warnOfBudget(ctx context.Context, p string, report undelete.Report, failure error) {
	isFatal := failure != nil && r.tree.IsFatal(failure)
	if r.hasNamedErased || isFatal || ctx.Err() != nil {
		return
	}
	budgets, err := inspect.BudgetsAt(ctx, r.tree, p)
	if err != nil && failure == nil {
		inspect.WarnOfUnknownBudget(r.o, p, err)
	}
	since := inspect.CompleteSince(budgets)
	if since == nil {
		return
	}
	times := []eggs.Time{r.asked.At, r.asked.Removal, report.Undone.Began, r.last.Version.To}
	reachesBefore := slices.ContainsFunc(times, func(t eggs.Time) bool { return t != 0 && !t.Std().After(*since) })
	if foundNothing := r.last.Path == ""; foundNothing || reachesBefore {
		r.o.Warn("%s: the history is complete only since %s: a budget (the policy history) has erased earlier "+
			"versions, so what you want may be missing. Named snapshots keep theirs",
			cli.Quoted(p), cli.FormatChangeTime(since))
	}
}
