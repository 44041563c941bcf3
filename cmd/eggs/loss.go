package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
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

// confirm prints what the loss of disks costs. Unless the operator accepts data loss, it fails if files depend on them.
func (l *lossFlags) confirm(
	ctx context.Context, o *options, c *client.Client, m *members, op, name string, disks []eggs.DiskID,
) error {
	const override = ", or give --accept-data-loss; nothing was changed"
	cost, err := repair.OutageCost{}, error(plainError{"some groups have no majority", eggs.Unavailable})
	if !m.status.NoMajority() {
		cost, err = m.costOf(ctx, c, repair.Outage{Gone: disks})
	}
	switch {
	case err != nil && l.accept:
		o.say("can't tell which files would be lost: %v", err)
		return nil
	case err != nil:
		return fmt.Errorf("can't tell which files would be lost: %w; try again later%s", err, override)
	}
	if err := printLoss(o, cost); err != nil || l.accept {
		return err
	}
	switch {
	case cost.Lost.Files > 0:
		return refuse(op, name, "%s would be lost%s: have a node serve the missing disks again%s",
			filesText(cost.Lost), examplesText(cost.Examples), override)
	case cost.Unreadable.Files > 0:
		return refuse(op, name, "%s can't be rebuilt while other disks are down, and are lost if those are%s: bring "+
			"them back first%s", filesText(cost.Unreadable), examplesText(cost.Examples), override)
	}
	return nil
}

func printLoss(o *options, cost repair.OutageCost) error {
	if o.json() {
		return printJSON(lossReport{cost.Lost, cost.Unreadable, cost.Degraded})
	}
	o.say("would be lost: %s", filesText(cost.Lost))
	if cost.Unreadable.Files > cost.Lost.Files {
		o.say("would be lost, or unreadable while other disks are down: %s", filesText(cost.Unreadable))
	}
	o.say("would be degraded until repair is done: %s", filesText(cost.Degraded))
	return nil
}

// costOf returns what the outage of further disks adds to that of the disks that are missing now.
func (m *members) costOf(ctx context.Context, c *client.Client, further repair.Outage) (repair.OutageCost, error) {
	down, gone := client.MissingDisks(m.status)
	return repair.CostOf(ctx, c, m.facts.GetProtocol(), repair.Outage{Down: down, Gone: gone}, further)
}

// retiredDisksOf lists the retired disks of a node that no node serves. The disks of a node that is down are retired
// automatically, and can be read again when it starts.
func (m *members) retiredDisksOf(node uint64) (all []eggs.DiskID) {
	for _, d := range m.facts.Disks {
		if d.Node == node && d.Retired && m.disks[d.Id] == nil {
			all = append(all, eggs.DiskID(d.Id))
		}
	}
	return all
}

// checkRetiredDisks fails if a node is down, is not declared lost, and files depend on its retired disks.
func (m *members) checkRetiredDisks(ctx context.Context, c *client.Client, op string, f *wire.NodeFact) error {
	disks := m.retiredDisksOf(f.Id)
	if len(disks) == 0 || f.Lost || m.responding[f.Id] != nil {
		return nil
	}
	cost, err := m.costOf(ctx, c, repair.Outage{Gone: disks})
	if err != nil || cost.Lost.Files == 0 {
		return err
	}
	return refuse(op, eggs.NodeID(f.Id).String(), "%s would be lost with its retired disks%s: start it, or say --lost "+
		"if it is permanently lost", filesText(cost.Lost), examplesText(cost.Examples))
}

func filesText(t repair.Tally) string {
	if t.Files == 1 {
		return fmt.Sprintf("1 file (%s)", humanize.IBytes(t.Bytes))
	}
	return fmt.Sprintf("%d files (%s)", t.Files, humanize.IBytes(t.Bytes))
}

// examplesText names the first few of some files, as the end of a sentence.
func examplesText(files []eggs.InodeID) string {
	const shown = 3 // enough to recognize them in the output of 'eggs explain'
	if len(files) == 0 {
		return ""
	}
	var ids []string
	for _, id := range files[:min(len(files), shown)] {
		ids = append(ids, id.String())
	}
	return ", such as " + strings.Join(ids, ", ")
}
