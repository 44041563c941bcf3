package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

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
			quoted(p), strings.Join(weaker, "; ")))
	}
	if is.Versions.Deletable && !was.Versions.Deletable {
		losses = append(losses, quoted(p)+": S3 clients can delete old versions, bypass object locks in governance "+
			"mode, and release legal holds")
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
			durationInWords(retention.DeletableAfter))}
	}
	return nil
}

func retentionChange(p string, was, is eggs.SnapshotPolicy) string {
	if was == is {
		return fmt.Sprintf("%s: the retention stays %s", quoted(p), retentionInWords(is))
	}
	return fmt.Sprintf("%s: the retention becomes %s, was %s", quoted(p), retentionInWords(is), retentionInWords(was))
}

func retentionInWords(p eggs.SnapshotPolicy) string {
	switch {
	case p == retention.UntilDeleted:
		return retention.UntilDeletedName
	case p.KeepVersions > 0:
		return durationInWords(p.KeepFor) + " and at least " + display.Count(int64(p.KeepVersions), "version")
	}
	return durationInWords(p.KeepFor)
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
