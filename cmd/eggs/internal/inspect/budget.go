package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
)

// BudgetLine is a budget for the old versions of a directory.
type BudgetLine struct {
	cli.PathField       // of the directory that the budget was set for
	MaxBytes      int64 `json:"max_bytes"` // 0: it was removed, after it had erased versions
	Deleted       int64 `json:"deleted_bytes"`
	// CompleteSince is the end of the newest version that this budget or one above it may have erased.
	CompleteSince *time.Time `json:"complete_since,omitempty"`
}

func (b BudgetLine) String() string {
	text := fmt.Sprintf("%s of %s in old versions below %s", humanize.IBytes(uint64(b.Deleted)),
		humanize.IBytes(uint64(b.MaxBytes)), cli.Quoted(b.Path))
	if b.MaxBytes == 0 {
		text = "the budget of " + cli.Quoted(b.Path) + " was removed"
	}
	if b.CompleteSince == nil {
		return text + "; nothing was erased early"
	}
	return text + "; complete since " + cli.FormatChangeTime(b.CompleteSince) + ", within the retention"
}

// budgetLines converts the budgets of a directory, nearest first. pathOf is that of quotaLines.
func budgetLines(all []history.Budget, pathOf func(eggs.InodeID) string) (lines []BudgetLine) {
	var erased eggs.Time
	for _, b := range slices.Backward(all) {
		at := cmp.Or(pathOf(b.Dir), "directory "+b.Dir.String())
		line := BudgetLine{PathField: cli.FieldOf(at), MaxBytes: b.MaxBytes, Deleted: b.Retained}
		erased = max(erased, b.ErasedUntil)
		if erased != 0 {
			line.CompleteSince = new(erased.Std().UTC())
		}
		lines = append(lines, line)
	}
	slices.Reverse(lines)
	return lines
}

// BudgetNotes returns one line for each of some budgets, which may be listed repeatedly.
func BudgetNotes(budgets []BudgetLine) (notes []string) {
	seen := map[string]bool{}
	for _, b := range budgets {
		if !seen[b.Path] {
			seen[b.Path] = true
			notes = append(notes, "history: "+b.String())
		}
	}
	return notes
}

// CompleteSince returns the latest time of some budgets, or nil if they have erased nothing.
func CompleteSince(budgets []BudgetLine) (since *time.Time) {
	for _, b := range budgets {
		if b.CompleteSince != nil && (since == nil || b.CompleteSince.After(*since)) {
			since = b.CompleteSince
		}
	}
	return since
}

// SmallestBudget returns its bytes, or 0 if there is none.
func SmallestBudget(budgets []BudgetLine) (bytes int64) {
	for _, b := range budgets {
		if b.MaxBytes != 0 {
			bytes = min(cmp.Or(bytes, b.MaxBytes), b.MaxBytes)
		}
	}
	return bytes
}

// BudgetsOf lists the budgets that apply to the directory at p.
func BudgetsOf(ctx context.Context, c *client.Client, p string, dir eggs.InodeID) ([]BudgetLine, error) {
	all, err := c.Budgets(ctx, dir)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return budgetLines(all, pathsAbove(ctx, c, p)), nil
}

// BudgetsOnMount is BudgetsOf without a key.
func BudgetsOnMount(dir string) ([]BudgetLine, error) {
	all, err := keyless.Budgets(dir)
	return budgetLines(all, localPathsAbove(dir)), err
}

// BudgetsAt lists the budgets that apply to the old versions at a path, which need not exist.
func BudgetsAt(ctx context.Context, t cli.VersionTree, p string) ([]BudgetLine, error) {
	p, err := t.Resolve(ctx, p, 0)
	if err != nil {
		return nil, err
	}
	var missing []string
	dir, err := t.Existing(ctx, p)
	for eggs.KindOf(err) == eggs.NotExist || eggs.KindOf(err) == eggs.NotDir {
		above, name := undelete.Split(p)
		if above == p {
			break
		}
		p, missing = above, slices.Insert(missing, 0, name)
		dir, err = t.Existing(ctx, p)
	}
	if err != nil {
		return nil, err
	}
	all, pathOf, err := budgetsIn(ctx, t, p)
	if err != nil {
		return nil, err
	}

	// A removed directory on the path may have had its own budget.
	removed := map[eggs.InodeID]string{}
	var at eggs.Time
	for _, name := range missing {
		versions, _ := dir.Versions(ctx, name) // the caller's own search reports an error
		versions = slices.DeleteFunc(versions, func(v undelete.Version) bool { return !v.Target.IsDir() })
		if len(versions) == 0 {
			break
		}
		v := versions[len(versions)-1]
		if v.To != 0 {
			at = v.LastInstant()
		}
		dir, p = dir.Enter(v, at), undelete.Join(p, name)
		removed[v.Target] = p
		var below []history.Budget
		if past, ok := dir.(*keyless.Dir); ok {
			below, _ = keyless.Budgets(past.PathAt(at, "")) // the user may not see that time
		} else if below, err = t.Client.Budgets(ctx, v.Target); err != nil {
			return nil, err
		}
		if len(below) > 0 {
			all = below
		}
	}
	return budgetLines(all, func(id eggs.InodeID) string { return cmp.Or(removed[id], pathOf(id)) }), nil
}

// budgetsIn returns the budgets of a directory that exists, and the argument pathOf of budgetLines.
func budgetsIn(
	ctx context.Context, t cli.VersionTree, dir string,
) ([]history.Budget, func(eggs.InodeID) string, error) {
	switch {
	case t.Client == nil:
		all, err := keyless.Budgets(dir)
		return all, localPathsAbove(dir), err
	case t.IsLocal:
		var st unix.Stat_t
		if err := unix.Stat(dir, &st); err != nil {
			return nil, nil, err
		}
		id, _ := cli.DirectoryOf(st.Ino) // Existing has checked it
		all, err := t.Client.Budgets(ctx, id)
		return all, localPathsAbove(dir), err
	}
	a, err := fspath.Attr(eggsfs.New(t.Client).WithContext(ctx), dir)
	if err != nil {
		return nil, nil, err
	}
	all, err := t.Client.Budgets(ctx, a.ID)
	return all, pathsAbove(ctx, t.Client, dir), err
}

func WarnOfUnknownBudget(o *cli.Options, p string, err error) {
	o.Warn("%s: it is unknown whether its history is complete: %s", cli.Quoted(p), cli.UserMessage(err))
}
