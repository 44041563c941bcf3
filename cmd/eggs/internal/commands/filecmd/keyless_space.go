package filecmd

import (
	"cmp"
	"context"
	"errors"
	"os"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
)

// mountUsage is du without a key. Like du(1), it goes on after a directory that the user may not read.
type mountUsage struct {
	lines  []duLine
	failed []error
}

func duOnMount(ctx context.Context, o *cli.Options, paths []string, depth int) error {
	var u mountUsage
	for _, p := range paths {
		switch info, err := os.Lstat(p); {
		case err != nil:
			return keyless.Fail("open", p, err)
		case info.IsDir():
			u.add(ctx, p, depth)
		default:
			u.lines = append(u.lines, fileUsage(p, info.Size()))
		}
	}
	if len(u.lines) > 0 {
		if err := cmp.Or(ctx.Err(), printUsageLines(o, u.lines, false)); err != nil {
			return err
		}
	}
	return cli.AllOf(len(u.lines)+len(u.failed), u.failed)
}

func (u *mountUsage) add(ctx context.Context, dir string, depth int) {
	used, err := keyless.Usage(dir)
	var names []string
	if err == nil && depth > 0 && used.Directories > 0 {
		names, err = keyless.Subdirs(ctx, dir)
	}
	if err != nil {
		if !errors.Is(err, eggs.NotExist) { // otherwise it was just removed
			u.failed = append(u.failed, err)
		}
		return
	}
	for _, name := range names {
		if ctx.Err() == nil {
			u.add(ctx, undelete.Join(dir, name), depth-1)
		}
	}
	u.lines = append(u.lines, dirUsage(dir, used))
}

func dfOnMount(_ context.Context, o *cli.Options, paths []string) error {
	var r dfReport
	for _, p := range paths {
		if info, err := os.Stat(p); err == nil && !info.IsDir() {
			p, _ = undelete.Split(p)
		}
		used, err := keyless.Usage(p)
		if err != nil {
			return err
		}
		policy, err := keyless.Policy(p)
		if err != nil {
			return err
		}
		r.Disks = policy.Disks
		line := dfLineOf(p, used, policy.Space, inspect.QuotasOnMount(p, policy.Quotas))
		if line.Budgets, err = inspect.BudgetsOnMount(p); err != nil {
			return err
		}
		r.Paths = append(r.Paths, line)
	}
	return printSpace(o, r)
}
