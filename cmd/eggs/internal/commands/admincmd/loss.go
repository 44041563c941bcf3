package admincmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/maintenance/repair"
)

// lossFlags are the flags with which an operator declares a node or a disk lost.
type lossFlags struct{ lost, accept bool }

const lossHelp = `--lost first prints how many files would be degraded or lost. It is refused if any would be
lost or could not be rebuilt while other disks are down, and if the files can't be counted.
--accept-data-loss overrides that.`

func (l *lossFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().BoolVar(&l.lost, "lost", false, usage)
	cmd.Flags().BoolVar(&l.accept, "accept-data-loss", false, "with --lost: proceed even if files would be lost")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if l.accept && !l.lost {
			return cli.Usage(fmt.Errorf("%s: --accept-data-loss needs --lost", cmd.Name()))
		}
		return nil
	}
}

// lossReport is what is printed in JSON before disks are declared lost.
type lossReport struct {
	Lost       repair.Tally `json:"lost"`
	Unreadable repair.Tally `json:"unreadable"` // includes Lost
	Degraded   repair.Tally `json:"degraded"`
}

// options returns the options of a change that first prints what the loss costs.
func (l *lossFlags) options(o *cli.Options) membership.LossOptions {
	return membership.LossOptions{AcceptDataLoss: l.accept, Review: func(loss membership.Loss) error {
		if loss.Uncounted == nil {
			return printLoss(o, loss.Cost)
		}
		if l.accept { // otherwise the refusal says it
			o.Say("can't tell which files would be lost: %v", loss.Uncounted)
		}
		return nil
	}}
}

func printLoss(o *cli.Options, cost repair.OutageCost) error {
	if o.JSON() {
		return cli.PrintJSON(lossReport{cost.Lost, cost.Unreadable, cost.Degraded})
	}
	o.Say("would be lost: %s", membership.FilesText(cost.Lost))
	if cost.Unreadable.Files > cost.Lost.Files {
		o.Say("would be lost, or unreadable while other disks are down: %s", membership.FilesText(cost.Unreadable))
	}
	o.Say("would be degraded until repair is done: %s", membership.FilesText(cost.Degraded))
	return nil
}
