package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
)

// promotionRow is the JSON of `eggs mirror promote`.
type promotionRow struct {
	pathField
	Source     string      `json:"former_source"`
	Snapshot   string      `json:"snapshot,omitempty"`
	AsOf       *time.Time  `json:"as_of,omitempty"` // absent if no round was finished
	Restored   bool        `json:"restored"`
	Incomplete bool        `json:"incomplete"`
	Failed     []pathField `json:"failed"`
	Lost       []pathField `json:"lost,omitempty"` // with --force
}

func mirrorPromoteCommand(o *options) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "promote VOLUME", Short: "make a replica writable, and end its mirror", Args: args(cobra.ExactArgs(1)),
		Long: `promote fences 'eggs mirror run', undoes an unfinished round, and makes the volume writable.
It does not contact the source, whose changes since the last round are not in the volume. It
prints the time of that round, and the files that it left out. After an error, repeat it.
It needs no free space. If the replica has lost files, it names them, and needs --force.

The source stays writable. To exchange the two sides without a loss, first let the source follow
this volume, and run one more round: see docs/runbook/switchover.md.

` + exitCodes,
		Example: "  eggs mirror promote /dr/ann",
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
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
				o.warn("%s may have further lost files: run 'eggs explain -r'", quoted(a[0]))
			}
			row := promotionRow{
				fieldOf(a[0]), sourceOf(m), r.Base, timeUnlessZero(r.Time), r.Restored, r.Incomplete,
				replicaPaths(a[0], r.Failed), replicaPaths(a[0], r.Lost),
			}
			if o.json() {
				return printJSON(row)
			}
			o.printPromotion(row)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "accept lost files, and a round that cannot be undone")
	return cmd
}

func (o *options) printPromotion(r promotionRow) {
	p := quoted(r.Path)
	if r.Restored {
		o.say("%s: an unfinished round is undone", p)
	}
	switch {
	case r.Incomplete:
		o.warn("%s is writable, but has only a part of an unfinished round", p)
	case r.AsOf == nil:
		o.warn("%s is writable, but has received nothing from its source: no round was finished", p)
	default:
		o.say("%s is writable; its data is as of %s, %s ago", p, formatSeconds(r.AsOf),
			display.Age(time.Since(*r.AsOf)))
	}
	printNotCopied(display.Stderr, r.Failed)
	for _, lost := range r.Lost {
		o.warn("%s: the replica cannot read the version of that round", quoted(lost.Path))
	}
	o.say("the old source %s is still writable, unless it follows this volume: keep programs from writing there",
		quoted(r.Source))
}
