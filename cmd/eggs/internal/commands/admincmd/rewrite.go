package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/repair"
)

const (
	// rewriteParallel is how many files are processed at a time. Most need only two queries.
	rewriteParallel = 32
	// rewriteFailuresShown is how many failed files are named. One cause, such as a node that is down, fails them all.
	rewriteFailuresShown = 100
)

func rewriteCommand(o *cli.Options) *cobra.Command {
	var cfg repair.RewriteConfig
	var limit int64
	cmd := &cobra.Command{
		Use: "rewrite PATH…", Short: "give existing files the redundancy of their policy",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `rewrite gives the files at and below each PATH the parity, cell size and storage class that
the policy of their directory asks for now, be that more redundancy or less. Deleted files and
old versions that snapshots keep are included. Ids, times and content stay as they are, and
clients may read meanwhile. Inline files and the sizes of spans do not change. Less redundancy is
reported before the first change, and needs a confirmation on a terminal.

It may be interrupted at any time: the next run skips what is done. A span is left as it is
while there are too few writable disks, or too few failure domains are up, to place it as
its policy asks. Files that are still being written are not included.

Blocks that copies or versions share are rewritten if all these files are within the PATHs
and have the same policy. Otherwise the blocks can only gain parity, and a file that needs
another change fails. The same applies to the names of a file with hard links.

The files of named snapshots keep their redundancy, wherever they are now. Such a file fails if
it would get less parity, or more data blocks with the same parity, or would survive the loss
of fewer nodes or failure domains. --weaken-snapshots allows that for all snapshots, also held
ones. Any client key can change a policy, so read a dry run without that flag first.

rewrite leaves 5 % of each disk to clients. It first compares the total with the free space,
and fails the files that would need more. Old blocks take space until the nodes erase them,
a minute or two later, and rewrite waits for that if it must.

Exit codes: 0 all files have their policy's layout (with --dry-run: can get it), 6 some were
not rewritten; the others as in 'eggs help'.`,
		Example: `  eggs policy set /archive span=128KiB:1+3,32MiB:10+4
  eggs rewrite --dry-run /archive
  eggs rewrite --rate 200MiB /archive`,
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			for i := range a {
				if a[i], err = fspath.Clean(a[i]); err != nil {
					return err
				}
			}
			return cli.WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
				return rewrite(ctx, o, c, paths, limit, cfg)
			})(cmd, a)
		},
	}
	cli.AddDryRunFlag(cmd.Flags(), &cfg.DryRun, "count what would be rewritten, and change nothing")
	cmd.Flags().BoolVar(&cfg.WeakenSnapshots, "weaken-snapshots", false,
		"let the files of named snapshots lose redundancy, too")
	cli.AddRateFlag(cmd, &limit, "write")
	return o.WithYesFlag(cmd)
}

// rewriteReport is the result of rewrite in JSON.
type rewriteReport struct {
	DryRun    bool             `json:"dry_run"`
	Complete  bool             `json:"complete"`
	Examined  uint64           `json:"examined_files"`
	Rewritten uint64           `json:"rewritten_files"`
	Failed    uint64           `json:"failed_files"`
	Spans     uint64           `json:"rewritten_spans"`
	Relabeled uint64           `json:"relabeled_spans"`
	Bytes     uint64           `json:"written_bytes"`
	Changes   []rewriteChange  `json:"changes"`
	Failures  []rewriteFailure `json:"failures"` // the first rewriteFailuresShown
}

type rewriteChange struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Spans uint64 `json:"spans"`
}

type rewriteFailure struct {
	cli.PathField
	Snapshot bool   `json:"past"` // a deleted file or an old version
	Error    string `json:"error"`
}

func rewrite(
	ctx context.Context, o *cli.Options, c *client.Client, paths []string, limit int64, cfg repair.RewriteConfig,
) error {
	if err := checkMajority(ctx, c); err != nil {
		return err
	}
	dryRun := cfg.DryRun
	report := rewriteReport{DryRun: dryRun, Changes: []rewriteChange{}, Failures: []rewriteFailure{}}
	var mu sync.Mutex
	cfg.Client, cfg.Parallel = c, rewriteParallel
	cfg.Failed = func(p string, snapshot bool, err error) {
		mu.Lock()
		defer mu.Unlock()
		report.addFailure(p, snapshot, err)
	}
	var declined error
	cfg.Review = func(planned repair.RewriteStats) error {
		mu.Lock()
		defer mu.Unlock()
		declined = o.Unprotect(ctx, rewriteLosses(planned), func() error { return nil })
		return declined
	}
	r := repair.NewRewriter(repair.NewWorker(c, repair.WorkerConfig{Rate: limit}), cfg)
	stop := cli.LogProgress(ctx, o, func(took time.Duration) string {
		mu.Lock() // no progress is printed into the question
		defer mu.Unlock()
		st := r.Stats()
		if activity := r.Activity(); activity != "" {
			return rewriteLine(st, dryRun) + " (" + activity + ")"
		}
		if dryRun {
			return rewriteLine(st, dryRun)
		}
		return rewriteLine(st, dryRun) + " (" + cli.Speed(int64(st.Bytes), took) + ")"
	})
	var failed []error
	for i, err := range r.RunAll(ctx, paths) {
		if err != nil && ctx.Err() == nil {
			failed = append(failed, cli.ErrorAt(paths[i], err))
		}
	}
	stop()
	if declined != nil {
		return declined
	}
	st := r.Stats()
	report.Complete = len(failed) == 0 && st.Failed == 0 && ctx.Err() == nil
	if err := report.print(o, st); err != nil {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return cli.Plain("interrupted; the same command continues", ctx.Err())
	case st.Failed > 0:
		failed = append(failed, fmt.Errorf("%d files do not have the layout of their policy", st.Failed))
		return cli.Partly(errors.Join(failed...))
	case len(failed) > 0 && st.Examined > 0:
		return cli.Partly(errors.Join(failed...))
	}
	return cli.AllOf(len(paths), failed)
}

// rewriteLosses describes the planned changes that take redundancy from spans.
func rewriteLosses(planned repair.RewriteStats) (losses []string) {
	for change, spans := range planned.Changes {
		if inspect.IsWeaker(change.From, change.To) {
			losses = append(losses, fmt.Sprintf("less redundancy for %s, in data+parity blocks: %s, was %s",
				display.Count(spans, "span"), change.To, change.From))
		}
	}
	slices.Sort(losses)
	return losses
}

// addFailure prints and records a file that is not done, up to a limit.
func (r *rewriteReport) addFailure(path string, snapshot bool, err error) {
	if len(r.Failures) == rewriteFailuresShown {
		return
	}
	r.Failures = append(r.Failures, rewriteFailure{cli.FieldOf(path), snapshot, err.Error()})
	if snapshot {
		path += " (old version)"
	}
	fmt.Fprintln(display.Stderr, "eggs:", cli.UserMessage(&eggs.Error{Op: "eggs", Name: path, Err: err}))
}

// print prints the totals on standard output.
func (r *rewriteReport) print(o *cli.Options, st repair.RewriteStats) error {
	r.Examined, r.Rewritten, r.Failed = st.Examined, st.Rewritten, st.Failed
	r.Spans, r.Relabeled, r.Bytes = st.Spans, st.Relabeled, st.Bytes
	for change, n := range st.Changes {
		r.Changes = append(r.Changes, rewriteChange{change.From.String(), change.To.String(), n})
	}
	slices.SortFunc(r.Changes, func(a, b rewriteChange) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	if o.JSON() {
		return cli.PrintJSON(r)
	}
	if o.Quiet || !r.Complete && st.Examined == 0 {
		return nil
	}
	for _, c := range r.Changes {
		fmt.Fprintf(cli.Stdout, "%s to %s: %d spans\n", c.From, c.To, c.Spans)
	}
	_, err := fmt.Fprintln(cli.Stdout, rewriteLine(st, r.DryRun))
	return err
}

func rewriteLine(st repair.RewriteStats, dryRun bool) string {
	format := "%d files examined, %d rewritten, %d failed; %s written"
	if dryRun {
		format = "%d files examined, %d to rewrite, %d would fail; %s to write"
	}
	return fmt.Sprintf(format, st.Examined, st.Rewritten, st.Failed, humanize.IBytes(st.Bytes))
}
