package mirrorcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
)

// promotionRow is the JSON of `eggs mirror promote`.
type promotionRow struct {
	cli.PathField
	Source     string          `json:"former_source"`
	Snapshot   string          `json:"snapshot,omitempty"`
	AsOf       *time.Time      `json:"as_of,omitempty"` // absent if no round was finished
	Restored   bool            `json:"restored"`
	Incomplete bool            `json:"incomplete"`
	Failed     []cli.PathField `json:"failed"`
	Lost       []cli.PathField `json:"lost,omitempty"` // with --force
}

func mirrorPromoteCommand(o *cli.Options) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "promote VOLUME", Short: "make a replica writable, and end its mirror", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `promote fences 'eggs mirror run', undoes an unfinished round, and makes the volume writable.
It does not contact the source, whose changes since the last round are not in the volume. It
prints the time of that round, and the files that it left out. After an error, repeat it.
It needs no free space. If the replica has lost files, it names them, and needs --force.

The source stays writable. To exchange the two sides without a loss, first let the source follow
this volume, and run one more round: see docs/runbook/switchover.md.

` + cli.ExitCodes,
		Example: "  eggs mirror promote /dr/ann",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			m, err := mirrorAt(ctx, c, a[0])
			if err != nil {
				return err
			}
			promote := mirror.Promote
			if force {
				promote = mirror.ForcePromote
			}
			r, err := promote(ctx, c, eggs.InodeID(m.Volume))
			if err != nil {
				return mirrorError(a[0], err)
			}
			if r.Unchecked {
				o.Warn("%s may have further lost files: run 'eggs explain -r %s'", cli.Quoted(a[0]),
					display.ShellWord(a[0]))
			}
			row := promotionRow{
				cli.FieldOf(a[0]), sourceOf(m), r.Base, cli.TimeUnlessZero(r.Time), r.Restored, r.Incomplete,
				replicaPaths(a[0], r.Failed), replicaPaths(a[0], r.Lost),
			}
			if o.JSON() {
				return cli.PrintJSON(row)
			}
			printPromotion(o, row)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "accept lost files, and a round that cannot be undone")
	return cmd
}

func printPromotion(o *cli.Options, r promotionRow) {
	p := cli.Quoted(r.Path)
	if r.Restored {
		o.Say("%s: an unfinished round is undone", p)
	}
	switch {
	case r.Incomplete:
		o.Warn("%s is writable, but has only a part of an unfinished round", p)
	case r.AsOf == nil:
		o.Warn("%s is writable, but has received nothing from its source: no round was finished", p)
	default:
		o.Say("%s is writable; its data is as of %s, %s ago", p, cli.FormatSeconds(r.AsOf),
			display.Age(time.Since(*r.AsOf)))
	}
	printNotCopied(display.Stderr, r.Failed)
	for _, lost := range r.Lost {
		o.Warn("%s: the replica cannot read the version of that round", cli.Quoted(lost.Path))
	}
	o.Say("the old source %s is still writable, unless it follows this volume: keep programs from writing there",
		cli.Quoted(r.Source))
}
