package filecmd

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/internal/display"
)

// surplusShown is how many names --verify warns of. A copy into a directory with other files may find millions.
const surplusShown = 100

// surplusNames reports the names that only the destination of a copy has. It is safe for concurrent use.
type surplusNames struct {
	removed bool // by --delete
	print   func(line string)
	count   atomic.Int64
}

func (s *surplusNames) add(p string) {
	n := s.count.Add(1)
	if !s.removed && n <= surplusShown {
		s.print("eggs: warning: " + cli.Quoted(p) + ": only the destination has it")
	}
}

func (s *surplusNames) summarize(o *cli.Options) {
	switch n := s.count.Load(); {
	case n == 0:
	case s.removed:
		o.Say("removed %s that only the destination had", display.Count(n, "name"))
	default:
		o.Warn("warning: the destination has %s that the source lacks: --delete --dry-run lists what --delete "+
			"would remove", display.Count(n, "name"))
	}
}

// listDeletions runs a copy with --delete and --dry-run, and prints a line or a JSON object for each name.
func listDeletions(ctx context.Context, o *cli.Options, run func(context.Context, transfer.Reporter) []error) error {
	ctx, failed := cli.FailuresIn(ctx)
	var mu sync.Mutex
	var count int64
	var unprinted error
	list := func(p string) {
		mu.Lock()
		defer mu.Unlock()
		count++
		switch {
		case unprinted != nil:
		case o.JSON():
			unprinted = cli.PrintJSONLine(cli.FieldOf(p))
		default:
			_, unprinted = fmt.Fprintln(cli.Stdout, cli.Printed(p))
		}
	}
	missing := run(ctx, transfer.Reporter{Failures: failed, Progress: uncounted{}, Surplus: list})
	err := cmp.Or(failed.End(ctx, 1, missing), unprinted)
	if err == nil {
		o.Say("--delete would remove %s", display.Count(count, "name"))
	}
	return err
}

// uncounted is the progress of a dry run.
type uncounted struct{}

func (uncounted) Want(_, _ int64) {}
func (uncounted) Counted()        {}
func (uncounted) Add(_, _ int64)  {}
func (uncounted) Skip(int64)      {}
