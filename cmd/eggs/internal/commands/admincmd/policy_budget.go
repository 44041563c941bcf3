package admincmd

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// warnOfTimeLikeBudget warns if the budget among the tags looks like a time, and reports whether it does. policies are
// the parsed tags.
func warnOfTimeLikeBudget(o *cli.Options, tags []string, policies *wire.Policies) bool {
	value := policytags.TimeLikeBudget(tags)
	if value == "" {
		return false
	}
	o.Warn("history=%s looks like a time, but means a size of %s. For a time, set snapshot=30d or snapshot=6mo",
		value, humanize.Bytes(policies.History.MaxBytes))
	return true
}

// checkErasingBudget refuses a budget that would erase old versions of the directory at p at once, unless the user will
// be asked or has given --yes. It is for a budget that is probably a mistake.
func checkErasingBudget(o *cli.Options, p string, dir *client.Attr, policies *wire.Policies) error {
	budget, was := int64(policies.History.MaxBytes), int64(dir.Policies.GetHistory().GetMaxBytes())
	erases := inspect.LowersBudget(was, budget) && dir.Retained > budget
	if !erases || o.Yes || o.Asks() {
		return nil
	}
	return cli.Usage(fmt.Errorf("policy set %s: this budget would erase from its %s of old versions at once; "+
		"nothing was changed. Give --yes if you mean that", cli.Quoted(p), humanize.IBytes(uint64(dir.Retained))))
}

// warnOfBudgets names each budget that can shorten the retention which the directory at p has just got.
func warnOfBudgets(
	ctx context.Context, o *cli.Options, c *client.Client, p string, dir eggs.InodeID, is eggs.SnapshotPolicy,
) {
	if !retention.BudgetCanShorten(is) {
		return
	}
	budgets, err := inspect.BudgetsOf(ctx, c, p, dir)
	if err != nil {
		o.Warn("%s: the retention is set, but the budgets that can shorten it could not be read: %v", cli.Quoted(p),
			err)
	}
	for _, b := range budgets {
		if b.MaxBytes != 0 {
			o.Warn("%s: the budget of %s for the old versions below %s can shorten this retention",
				cli.Quoted(p), humanize.IBytes(uint64(b.MaxBytes)), cli.Quoted(b.Path))
		}
	}
}

// hasNoVersions reports whether a directory has neither entries nor old versions. Attr.Retained lags behind a removal.
func hasNoVersions(ctx context.Context, c *client.Client, dir *client.Attr) bool {
	found := func([]client.Version) error { return eggs.Exist }
	return dir.Usage == eggs.Usage{} && dir.Retained == 0 && c.Past(ctx, dir.ID, found) == nil
}
