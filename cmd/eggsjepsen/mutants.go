package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/internal/settings/unitflag"
	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
	"eggsfs/jepsen/harness"
	"eggsfs/jepsen/report"
)

// mutantTest is how the harness looks for one planted bug.
type mutantTest struct {
	name      string // "": no bug
	workloads []string
	nemeses   []string
	mounts    int
	behind    bool // the mounts use write-behind
}

// mutantTests has a test for each planted bug. The first runs without any, under faults like those of the others, and
// must pass.
var mutantTests = []mutantTest{
	{
		"",
		[]string{"names", "tree", "files", "ledger", "blocks", "changes"},
		[]string{"partition-leader", "power-all", "kill-leader", "rot-blocks", "loss"},
		1, false,
	},
	{"ack-early", []string{"names", "ledger"}, []string{"partition-leader", "kill-leader", "power-all"}, 0, false},
	{"stale-read", []string{"names"}, []string{"partition-leader"}, 0, false},
	{"skip-sync", []string{"ledger", "names"}, []string{"power-all"}, 0, false},
	{"forget-reply", []string{"names"}, []string{"kill-one", "kill-all"}, 0, false},
	{"publish-flush", []string{"files"}, nil, 2, false},
	{"drop-lock", []string{"tree", "names"}, nil, 0, false},
	{"no-block-crc", []string{"blocks"}, []string{"rot-blocks"}, 0, false},
	{"hasty-answer", []string{"links"}, nil, 2, true},
	{"hasty-sync", []string{"files"}, []string{"kill-mount"}, 2, true},
	{"stale-pages", []string{"changes"}, nil, 3, false},
	{"lost-append", []string{"changes"}, nil, 3, false},
}

func mutantsCommand() *cobra.Command {
	var only []string
	var tries int
	o := harness.Options{Nodes: 3, Voters: 3}
	cmd := &cobra.Command{
		Use: "mutants", Short: "show that each planted bug is found", Args: cobra.NoArgs,
		Long: `mutants runs clusters with one known bug each (in the build of make mutants), and
looks whether a checker finds it. It prints a table: which check of which workload, and
how soon. A run without any bug comes first and must pass.

Exit codes: 0 every bug was found, 1 one was not, 2 it could not run.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !mutants.Built {
				return errors.New("mutants: this build has no planted bugs; make mutants makes one that has")
			}
			self, err := os.Executable()
			if err != nil {
				return err
			}
			o.Bin, o.Pace, o.MountIO = filepath.Dir(self), 20*time.Millisecond, []string{self, mountIO}
			return testMutants(cmd.Context(), o, only, tries, cmd.OutOrStdout())
		},
	}
	unitflag.Duration(cmd.Flags(), &o.Time, "time", 40*time.Second, "duration of fault injection in each run")
	cmd.Flags().IntVar(&tries, "tries", 3, "runs, each with another seed, until a bug counts as not found")
	cmd.Flags().StringVar(&o.Out, "out", "run/mutants", "folder of the reports")
	cmd.Flags().Uint64Var(&o.Seed, "seed", 1, "seed of the first run")
	cmd.Flags().StringSliceVar(&only, "only", nil, "these bugs only; none for the run without any")
	return cmd
}

func testMutants(ctx context.Context, o harness.Options, only []string, tries int, out io.Writer) error {
	var table strings.Builder
	table.WriteString("| planted bug | workloads | faults | found by | after |\n|---|---|---|---|---|\n")
	survived, found := 0, 0
	for _, h := range mutantTests {
		name := cmp.Or(h.name, "none")
		if len(only) > 0 && !slices.Contains(only, name) {
			continue
		}
		by, took, err := h.find(ctx, o, tries, out)
		if err != nil {
			return err
		}
		if h.name == "" {
			if by != "" {
				fmt.Fprintf(out, "without any bug: %s\n", by)
				survived++
			}
			continue
		}
		if by == "" {
			by = "**nothing**"
			survived++
		} else {
			found++
		}
		fmt.Fprintf(&table, "| %s | %s | %s | %s | %s |\n", name, strings.Join(h.workloads, ", "),
			strings.Join(h.nemeses, ", "), by, took.Round(time.Second))
	}
	fmt.Fprintf(out, "\n%s\n%d passed, %d failed\n", table.String(), found, survived)
	if survived > 0 {
		return errFailed
	}
	return nil
}

// find runs the workloads, with up to tries seeds, until a checker finds a fault. It returns the checker, and how long
// it took in all.
func (h mutantTest) find(
	ctx context.Context, o harness.Options, tries int, out io.Writer,
) (string, time.Duration, error) {
	begin := time.Now()
	o.Workloads, o.Nemeses, o.Mounts, o.WriteBehind, o.Log = h.workloads, h.nemeses, h.mounts, h.behind, out
	o.Env = []string{patch.Variable + "=" + h.name}
	// This process has the client library in it, with the same patches.
	if err := os.Setenv(patch.Variable, h.name); err != nil {
		return "", 0, err
	}
	if h.name == "" {
		tries = 1
	}
	o.Brief = h.name != ""
	if slices.Equal(h.workloads, []string{"names"}) { // these bugs show only within milliseconds of a fault
		o.Pace, o.Tempo = 2*time.Millisecond, 2
	}
	base := o.Out
	for i := range tries {
		o.Seed++
		o.Out = filepath.Join(base, cmp.Or(h.name, "none"), fmt.Sprint(i+1))
		o.Command = "eggsjepsen mutants --only " + h.name
		fmt.Fprintf(out, "---- %s, run %d\n", cmp.Or(h.name, "none"), i+1)
		r, err := harness.Run(ctx, o)
		if ctx.Err() != nil { // an interrupted run fails, but found nothing
			return "", 0, ctx.Err()
		}
		if err != nil { // a bug may keep the cluster from starting
			if h.name == "" {
				return "", 0, err
			}
			return "set-up: " + firstLine(err.Error()), time.Since(begin), nil
		}
		if by := firstFailure(r); by != "" {
			return by, time.Since(begin), nil
		}
	}
	return "", time.Since(begin), nil
}

// firstFailure returns the first checker that found a fault in the cluster. It ignores runs that were too short, and
// injected faults that affected no operation.
func firstFailure(r *report.Report) string {
	for _, v := range r.Failures() {
		if v.Check != "worth" && v.Check != "fault" {
			return v.Check + ": " + firstLine(v.Text)
		}
	}
	return ""
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	if len(line) > 140 {
		line = line[:140] + "…"
	}
	return strings.ReplaceAll(line, "|", "/")
}
