package main

import (
	"fmt"

	"github.com/spf13/cobra"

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
			return usageError{fmt.Errorf("%s: --accept-data-loss needs --lost", cmd.Name())}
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
func (l *lossFlags) options(o *options) membership.LossOptions {
	return membership.LossOptions{AcceptDataLoss: l.accept, Review: func(loss membership.Loss) error {
		if loss.Uncounted == nil {
			return printLoss(o, loss.Cost)
		}
		if l.accept { // otherwise the refusal says it
			o.say("can't tell which files would be lost: %v", loss.Uncounted)
		}
		return nil
	}}
}

func printLoss(o *options, cost repair.OutageCost) error {
	if o.json() {
		return printJSON(lossReport{cost.Lost, cost.Unreadable, cost.Degraded})
	}
	o.say("would be lost: %s", membership.FilesText(cost.Lost))
	if cost.Unreadable.Files > cost.Lost.Files {
		o.say("would be lost, or unreadable while other disks are down: %s", membership.FilesText(cost.Unreadable))
	}
	o.say("would be degraded until repair is done: %s", membership.FilesText(cost.Degraded))
	return nil
}
