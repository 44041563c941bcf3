package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/model/safety"
)

// policyLosses describes the protection that the path p loses when its effective policies change.
func policyLosses(p string, was, is eggs.Policies) []string {
	losses := retentionLosses(p, was.Snapshot, is.Snapshot)
	if weaker := weakerSpans(was.Span, is.Span); len(weaker) > 0 {
		losses = append(losses, fmt.Sprintf("%s: new files get less redundancy, in data+parity blocks: %s",
			cli.Quoted(p), strings.Join(weaker, "; ")))
	}
	if is.Versions.Deletable && !was.Versions.Deletable {
		losses = append(losses, cli.Quoted(p)+": S3 clients can delete old versions, bypass object locks in "+
			"governance mode, and release legal holds")
	}
	return losses
}

// retentionLosses is the part of policyLosses that concerns how long old versions stay.
func retentionLosses(p string, was, is eggs.SnapshotPolicy) []string {
	beyondFirstDay := was.KeepFor > retention.DeletableAfter || was.KeepVersions > 0
	switch {
	case retention.Longer(was, is) != is:
		return []string{retentionChange(p, was, is) + ". The next collection erases the deleted and replaced files " +
			"beyond that, except those in named snapshots or with object locks"}
	case is == retention.UntilDeleted && was != is && beyondFirstDay:
		return []string{fmt.Sprintf("%s. Clients can delete an old version after %s", retentionChange(p, was, is),
			cli.DurationInWords(retention.DeletableAfter))}
	}
	return nil
}

// budgetLosses describes what the path p loses by a new or lower budget. retained is the size of its old versions.
func budgetLosses(p string, was, is, retained int64) []string {
	if !lowersBudget(was, is) {
		return nil
	}
	before := "unlimited"
	if was != 0 {
		before = humanize.IBytes(uint64(was))
	}
	losses := []string{fmt.Sprintf("%s: the budget for old versions becomes %s, was %s. Above it, deleted and "+
		"replaced files are erased before their retention ends", cli.Quoted(p), humanize.IBytes(uint64(is)), before)}
	if retained > is {
		losses = append(losses, budgetExcess(p, retained))
	}
	return losses
}

// lowersBudget compares two budgets, of which 0 is none.
func lowersBudget(was, is int64) bool { return is != 0 && (was == 0 || is < was) }

func budgetExcess(p string, retained int64) string {
	return fmt.Sprintf("%s: the budget is already exceeded, with %s. The next collection erases old versions, except "+
		"those in named snapshots or with object locks", cli.Quoted(p), humanize.IBytes(uint64(retained)))
}

func retentionChange(p string, was, is eggs.SnapshotPolicy) string {
	if was == is {
		return fmt.Sprintf("%s: the retention stays %s", cli.Quoted(p), retentionInWords(is))
	}
	return fmt.Sprintf("%s: the retention becomes %s, was %s", cli.Quoted(p), retentionInWords(is),
		retentionInWords(was))
}

func retentionInWords(p eggs.SnapshotPolicy) string {
	switch {
	case p == retention.UntilDeleted:
		return retention.UntilDeletedName
	case p.KeepVersions > 0:
		return cli.DurationInWords(p.KeepFor) + " and at least " + display.Count(int64(p.KeepVersions), "version")
	}
	return cli.DurationInWords(p.KeepFor)
}

// weakerSpans describes each range of file sizes that gets a weaker layout.
func weakerSpans(was, is eggs.SpanPolicy) (ranges []string) {
	var limits []int64
	for _, class := range slices.Concat(was, is) {
		limits = append(limits, class.MaxSize)
	}
	slices.Sort(limits)
	limits = slices.Compact(limits)
	for i, size := range limits {
		from, to := parityOfSize(was, size), parityOfSize(is, size)
		last := i == len(limits)-1
		continues := !last && from == parityOfSize(was, size+1) && to == parityOfSize(is, size+1)
		if continues || !isWeaker(from, to) {
			continue
		}
		sizes := "up to " + humanize.IBytes(uint64(size))
		if last {
			sizes = "for the largest"
		}
		ranges = append(ranges, fmt.Sprintf("%s %s, was %s", to, sizes, from))
	}
	return ranges
}

// parityOfSize returns the layout of the first span of a file.
func parityOfSize(p eggs.SpanPolicy, size int64) (parity eggs.Parity) {
	for _, class := range p {
		parity = class.Parity
		if size <= class.MaxSize {
			break
		}
	}
	return parity
}

func isWeaker(from, to eggs.Parity) bool {
	return safety.Protection{Parity: from}.LossOf(safety.Protection{Parity: to}) != ""
}
