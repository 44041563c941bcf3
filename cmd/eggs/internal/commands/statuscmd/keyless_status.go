package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

// mountsReport is the status without a key. It has the fields of statusReport that a mount can tell.
type mountsReport struct {
	Health   string                `json:"health"` // available or unavailable
	Problems []statusProblem       `json:"problems"`
	Mounts   []cli.PathField       `json:"mounts"`
	Refused  []inspect.RefusalItem `json:"refused"`
	Lost     []inspect.LossItem    `json:"lost"`
	Notes    []string              `json:"notes"`
	Budgets  []inspect.BudgetLine  `json:"budgets"` // of the home and the working directory
}

func statusOfMounts(o *cli.Options, cmd *cobra.Command) error {
	table := mountpath.Read(cli.MountTable)
	mounts := keyless.AskMounts(table)
	if len(mounts) == 0 {
		return cli.NeedsKey("this machine has no mount of EggsFS for you", o.MissingKey())
	}
	r := mountsReport{
		Health: "available", Problems: []statusProblem{}, Refused: []inspect.RefusalItem{},
		Notes: []string{},
	}
	r.Lost = append([]inspect.LossItem{}, inspect.LossesOf(false, mounts...)...)
	for _, m := range mounts {
		r.add(cmd.Context(), m)
	}
	r.addBudgets(table)
	if o.JSON() {
		return cli.PrintJSON(r)
	}
	r.print()
	return nil
}

func (r *mountsReport) add(ctx context.Context, m keyless.Mount) {
	r.Mounts = append(r.Mounts, cli.FieldOf(m.Path))
	p := problemOfMount(m)
	if p.What != "" {
		p.What, p.Subject = "mount "+cli.Quoted(m.Path)+": "+p.What, m.Path
		r.Problems = append(r.Problems, p)
	}
	var gone map[string]bool
	if !p.Unavailable { // without an answer in time, the directories count as present
		gone, _ = keyless.Within(cli.HomeTime, func() (map[string]bool, error) { return goneDirs(m.Refused), nil })
	}
	for _, x := range m.Refused {
		if !x.IsLoss() {
			r.Refused = append(r.Refused, inspect.RefusalItemOf(x, remedyOf(x, gone)))
		}
	}
	if p.Unavailable {
		r.Health = client.Unavailable
		return
	}
	notes, err := keyless.Within(cli.ExplainTime, func() ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, cli.ExplainTime/2)
		defer cancel()
		return explainQuotas(ctx, m.Refused), nil
	})
	if err != nil {
		notes = []string{fmt.Sprintf("read the quotas on %s: %v", cli.Quoted(m.Path), err)}
	}
	r.Notes = append(r.Notes, notes...)
}

// addBudgets adds those of the user's home and working directory, if they are on mounts that answer.
func (r *mountsReport) addBudgets(table mountpath.Table) {
	r.Budgets = []inspect.BudgetLine{}
	for _, dir := range []string{os.Getenv("HOME"), "."} {
		at, mounted := table.Locate(dir)
		isSilent := func(p statusProblem) bool { return p.Unavailable && p.Subject == at.Mountpoint }
		if dir == "" || !mounted || slices.ContainsFunc(r.Problems, isSilent) {
			continue
		}
		// The directory may be unreadable or in a snapshot, which is no problem of the mount.
		budgets, _ := keyless.Within(cli.HomeTime, func() ([]inspect.BudgetLine, error) {
			return inspect.BudgetsOnMount(dir)
		})
		for _, b := range budgets {
			if !slices.ContainsFunc(r.Budgets, func(x inspect.BudgetLine) bool { return x.Path == b.Path }) {
				r.Budgets = append(r.Budgets, b)
			}
		}
	}
}

func problemOfMount(m keyless.Mount) statusProblem {
	waiting := "no call is waiting"
	if m.Waiting > 0 {
		waiting = fmt.Sprintf("%s waiting, since %s", display.Count(m.Waiting, "call"), cli.LocalTime(m.Since))
	}
	switch {
	case m.Err != nil:
		return statusProblem{
			What: m.Err.Error(), Doing: "ask your administrator to mount it again",
			Unavailable: true, Code: "mount-silent",
		}
	case m.Outage != "":
		return statusProblem{
			What:        fmt.Sprintf("waiting for the cluster (%s); %s", m.Outage, waiting),
			Doing:       "waiting programs go on when it answers, and can be killed; tell your administrator",
			Unavailable: true, Code: "mount-waiting",
		}
	case m.Waiting > 0:
		return statusProblem{
			What:  "the cluster answers, but there is " + waiting,
			Doing: "a call waits for a slow transfer, or up to a minute for a machine that has died",
			Code:  "mount-slow",
		}
	}
	return statusProblem{}
}

// goneDirs returns the directories of refusals that no longer exist.
func goneDirs(all []mountctl.Refusal) map[string]bool {
	gone := map[string]bool{}
	for _, r := range all {
		dir := filepath.Dir(string(r.Path))
		if _, asked := gone[dir]; !asked && r.Path != nil {
			_, err := os.Stat(dir)
			gone[dir] = errors.Is(err, fs.ErrNotExist)
		}
	}
	return gone
}

// remedyOf advises no command for a directory that is gone.
func remedyOf(r mountctl.Refusal, gone map[string]bool) string {
	dir := "DIRECTORY"
	if r.Path != nil {
		dir = display.ShellWord(filepath.Dir(string(r.Path)))
	}
	concernsPolicy := r.Reason == mountctl.WriteOnce || r.Reason == mountctl.Quota
	switch {
	case concernsPolicy && gone[filepath.Dir(string(r.Path))]:
		return "its directory has since been removed or renamed"
	case r.Reason == mountctl.WriteOnce && r.Linked:
		return "it has hard links, and the oldest is in a write-once directory: replace it by a copy"
	case r.Reason == mountctl.WriteOnce:
		return "files there are write-once; the directory's owner can run: eggs policy set " + dir + " files=changeable"
	case r.Reason == mountctl.Quota && r.Linked:
		return "it has hard links, and counts against the quota of each, also another user's: replace it by a copy"
	case r.Reason == mountctl.Quota:
		return "a quota is full: see what is left with 'eggs df " + dir + "', or ask your administrator for more"
	case r.Reason == mountctl.NoSpace:
		return "the cluster or this machine's disk is full: tell your administrator"
	case r.Reason == mountctl.OpenFiles:
		return "too many files are open for writing or locked in this part of the mount: close some"
	case r.Reason == mountctl.PastTime:
		return "ask the file's owner to restore it, or try a named snapshot: ls .snapshot"
	case r.Reason == mountctl.Expired:
		return "choose a later time or a named snapshot, or list what remains: ls .snapshot/TIME,partial"
	case r.Reason == mountctl.ReadOnly:
		return "past times, snapshots and replicas are read-only: change a copy"
	}
	return "ask your administrator"
}

func (r *mountsReport) print() {
	var paths []string
	for _, m := range r.Mounts {
		paths = append(paths, cli.Quoted(m.Path))
	}
	fmt.Fprintf(cli.Stdout, "%s; mounts asked: %s\n", r.Health, strings.Join(paths, ", "))
	for _, p := range r.Problems {
		fmt.Fprintf(cli.Stdout, "\n%s\n", p.What)
		if p.Doing != "" {
			fmt.Fprintf(cli.Stdout, "  %s\n", p.Doing)
		}
	}
	if len(r.Lost) > 0 {
		fmt.Fprintln(cli.Stdout)
		inspect.PrintLossItems(cli.Stdout, r.Lost)
	} else if len(r.Refused) == 0 {
		fmt.Fprintln(cli.Stdout, "\nno refused call of yours is recorded on this machine")
	}
	for i, x := range r.Refused {
		if i == 0 || x.Remedy != r.Refused[i-1].Remedy {
			fmt.Fprintln(cli.Stdout)
		}
		fmt.Fprintf(cli.Stdout, "%s  %s of %s refused %s: %s\n", cli.LocalTime(x.Time), x.Call,
			cmp.Or(cli.Quoted(x.Path), "a file"), display.Count(x.Count, "time"), display.Line(x.Cause))
		if i == len(r.Refused)-1 || x.Remedy != r.Refused[i+1].Remedy {
			fmt.Fprintf(cli.Stdout, "  %s\n", x.Remedy)
		}
	}
	if notes := slices.Concat(r.Notes, inspect.BudgetNotes(r.Budgets)); len(notes) > 0 {
		fmt.Fprintf(cli.Stdout, "\n%s\n", strings.Join(notes, "\n"))
	}
}

// explainQuotas describes the quotas above the calls that one of them has refused, as they are now.
func explainQuotas(ctx context.Context, refused []mountctl.Refusal) (notes []string) {
	seen := map[eggs.InodeID]bool{}
	for _, r := range refused {
		if r.Reason != mountctl.Quota || r.Path == nil {
			continue
		}
		dir := filepath.Dir(string(r.Path))
		policy, err := keyless.Policy(dir)
		for errors.Is(err, eggs.NotExist) { // the user has cleaned up
			dir = filepath.Dir(dir)
			policy, err = keyless.Policy(dir)
		}
		for i, line := range inspect.QuotasOnMount(dir, policy.Quotas) {
			if q := policy.Quotas[i]; !seen[q.Dir] {
				seen[q.Dir] = true
				notes = append(notes, "quota: "+line.String())
				notes = append(notes, explainStored(ctx, q, cmp.Or(keyless.FindAbove(dir, q.Dir), dir))...)
			}
		}
	}
	return notes
}

// explainStored names the largest old versions below a directory with the limit stored.
func explainStored(ctx context.Context, q client.Quota, dir string) (notes []string) {
	if q.MaxStored == 0 || q.Stored <= q.Used.Bytes {
		return nil
	}
	notes = append(notes, fmt.Sprintf("deleted, replaced and unfinished files take %s of that until they expire, or "+
		"your administrator purges them", humanize.IBytes(uint64(q.Stored-q.Used.Bytes))))
	for _, x := range keyless.LargestRetained(ctx, dir) {
		notes = append(notes, fmt.Sprintf("  %s: up to %s in %s, which expire from %s to %s", cli.Quoted(x.Path),
			humanize.IBytes(uint64(x.Bytes)), display.Count(x.Versions, "old version"),
			cli.LocalTime(x.FirstExpiry.Std()), cli.LocalTime(x.LastExpiry.Std())))
	}
	if ctx.Err() != nil {
		notes = append(notes, "  the search was cut short: 'eggs du' shows the deleted bytes of each directory")
	}
	return notes
}
