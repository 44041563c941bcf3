package filecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/space"
	"eggsfs/internal/settings/unitflag"
)

const duWalkHelp = `--retained, --by and --unread visit every file instead, and count one with hard links once.
A sparse file counts with its holes.

--retained shows why the disks hold more than the current files. DELETED is what
'eggs gc --now' would remove at that path. IN SNAPSHOTS is what it would leave for named
snapshots and object locks. Both are upper bounds of the space, since versions, copies and
removed hard links share blocks. With the cluster key, last lines give the files without a
name: for / those of the cluster, for a volume those that it stores for copies elsewhere.

--by owner sums all PATHs by user. --unread adds the size of the files whose access time is
older, and warns if reads may have gone unrecorded. Writing is not reading, so that includes
files that are still written. 'eggs find -type f -atime +N -mtime +N' lists the unused ones.`

// duWalk has the flags with which du visits every file.
type duWalk struct {
	retained bool
	by       string
	unread   time.Duration
}

func (d *duWalk) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&d.retained, "retained", false, "also show deleted files, and those that snapshots retain")
	f.Var((*cli.TargetFlag)(&d.by), "by", "sum by `owner` instead of by directory")
	unitflag.Duration(f, &d.unread, "unread", 0, "also show what nobody has read for this long, such as 180d")
}

func (d *duWalk) check(cmd *cobra.Command) error {
	switch {
	case d.retained:
		return cli.RefuseFlags(cmd, "with --retained", "by", "unread")
	case cmd.Flags().Changed("unread") && d.unread < 24*time.Hour:
		return cli.Usage(errors.New("du: --unread must be at least 1d, as access times are right to a day; " +
			"six months are 6mo"))
	case d.by == "owner":
		return cli.RefuseFlags(cmd, "with --by", "depth", "summary")
	case d.by != "":
		return cli.Usage(fmt.Errorf("du: --by %s: must be owner", cli.Quoted(d.by)))
	}
	return nil
}

func (d *duWalk) run(ctx context.Context, o *cli.Options, c *client.Client, paths []string, depth int) error {
	targets := make([]inspect.PurgeTarget, len(paths))
	for i, p := range paths {
		var err error
		if !d.retained { // otherwise it may have been removed
			_, _, err = cli.WalkTo(ctx, c, p)
		}
		if err == nil {
			targets[i], err = inspect.PurgeTargetOf(ctx, c, p)
		}
		if err != nil {
			return err
		}
	}
	counter := &space.Counter{Client: c, Depth: depth, Current: true, Past: d.retained}
	if d.unread > 0 {
		cutoff := time.Now().Add(-d.unread)
		if err := o.ExplainReadTimes(ctx, c, cutoff); err != nil {
			return err
		}
		counter.ReadBefore = eggs.Time(cutoff.UnixNano())
	}
	switch {
	case d.retained:
		return printRetained(ctx, o, counter, targets)
	case d.by != "":
		counter.Depth = 0
		return printOwners(ctx, o, counter, targets)
	}
	return printUnread(ctx, o, counter, targets)
}

// unreadLine is a line of `eggs du --unread`.
type unreadLine struct {
	cli.PathField
	space.Tally
	Unread space.Tally `json:"unread"`
}

func printUnread(ctx context.Context, o *cli.Options, counter *space.Counter, targets []inspect.PurgeTarget) error {
	var lines []unreadLine
	for _, t := range targets {
		r, err := inspect.CountSpace(ctx, o, counter, t)
		if err != nil {
			return err
		}
		for _, d := range r.Directories {
			lines = append(lines, unreadLine{t.PathOf(d), d.Current, d.Unread})
		}
	}
	if o.JSON() {
		return cli.PrintJSON(lines)
	}
	w := cli.NewTable(cli.Stdout, "SIZE\tUNREAD\tPATH")
	for _, l := range lines {
		fmt.Fprintf(w, "%s\t%s\t%s\n", inspect.TallySize(l.Tally), inspect.TallySize(l.Unread), cli.Printed(l.Path))
	}
	return w.Flush()
}

// ownerLine is a line of `eggs du --by owner`.
type ownerLine struct {
	UID  uint32 `json:"uid"`
	User string `json:"user,omitempty"` // on this machine
	space.Tally
	Unread *space.Tally `json:"unread,omitempty"`
}

// printOwners begins with the largest.
func printOwners(ctx context.Context, o *cli.Options, counter *space.Counter, targets []inspect.PurgeTarget) error {
	r, err := inspect.CountSpace(ctx, o, counter, targets...)
	if err != nil {
		return err
	}
	lines, header := []ownerLine{}, "SIZE\tFILES\tOWNER"
	for uid, sums := range r.Owners {
		l := ownerLine{UID: uid, User: cli.UserName(uid), Tally: sums.Current}
		if counter.ReadBefore != 0 {
			l.Unread, header = &sums.Unread, "SIZE\tUNREAD\tFILES\tOWNER"
		}
		lines = append(lines, l)
	}
	slices.SortFunc(lines, func(a, b ownerLine) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.UID, b.UID))
	})
	if o.JSON() {
		return cli.PrintJSON(lines)
	}
	w := cli.NewTable(cli.Stdout, header)
	for _, l := range lines {
		sizes, owner := inspect.TallySize(l.Tally), fmt.Sprint(l.UID)
		if l.Unread != nil {
			sizes += "\t" + inspect.TallySize(*l.Unread)
		}
		if l.User != "" {
			owner += " (" + cli.Quoted(l.User) + ")"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", sizes, humanize.Comma(l.Files), owner)
	}
	return w.Flush()
}
