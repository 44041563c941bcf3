package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// PolicyLosses describes the protection that the path p loses when its effective policies change.
func PolicyLosses(p string, was, is eggs.Policies) []string {
	losses := RetentionLosses(p, was.Snapshot, is.Snapshot)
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

// RetentionLosses is the part of PolicyLosses that concerns how long old versions stay.
func RetentionLosses(p string, was, is eggs.SnapshotPolicy) []string {
	beyondFirstDay := was.KeepFor > retention.DeletableAfter || was.KeepVersions > 0
	switch {
	case retention.Longer(was, is) != is:
		return []string{RetentionChange(p, was, is) + ". The next collection erases the deleted and replaced files " +
			"beyond that, except those in named snapshots or with object locks"}
	case is == retention.UntilDeleted && was != is && beyondFirstDay:
		return []string{fmt.Sprintf("%s. Clients can delete an old version after %s", RetentionChange(p, was, is),
			cli.DurationInWords(retention.DeletableAfter))}
	}
	return nil
}

// BudgetLosses describes what the path p loses by a new or lower budget. retained is the size of its old versions.
func BudgetLosses(p string, was, is, retained int64) []string {
	if !LowersBudget(was, is) {
		return nil
	}
	before := "unlimited"
	if was != 0 {
		before = humanize.IBytes(uint64(was))
	}
	losses := []string{fmt.Sprintf("%s: the budget for old versions becomes %s, was %s. Above it, deleted and "+
		"replaced files are erased before their retention ends", cli.Quoted(p), humanize.IBytes(uint64(is)), before)}
	if retained > is {
		losses = append(losses, BudgetExcess(p, retained))
	}
	return losses
}

// LowersBudget compares two budgets, of which 0 is none.
func LowersBudget(was, is int64) bool { return is != 0 && (was == 0 || is < was) }

func BudgetExcess(p string, retained int64) string {
	return fmt.Sprintf("%s: the budget is already exceeded, with %s. The next collection erases old versions, except "+
		"those in named snapshots or with object locks", cli.Quoted(p), humanize.IBytes(uint64(retained)))
}

func RetentionChange(p string, was, is eggs.SnapshotPolicy) string {
	if was == is {
		return fmt.Sprintf("%s: the retention stays %s", cli.Quoted(p), RetentionInWords(is))
	}
	return fmt.Sprintf("%s: the retention becomes %s, was %s", cli.Quoted(p), RetentionInWords(is),
		RetentionInWords(was))
}

func RetentionInWords(p eggs.SnapshotPolicy) string {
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
		if continues || !IsWeaker(from, to) {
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

func IsWeaker(from, to eggs.Parity) bool {
	return safety.Protection{Parity: from}.LossOf(safety.Protection{Parity: to}) != ""
}

// ClusterLosses describes the protection that a change of the settings removes.
func ClusterLosses(f *wire.Facts, put *wire.PutCluster, now time.Time) (losses []string) {
	if put.Replicas != 0 && put.Replicas < f.Replicas {
		losses = append(losses, fmt.Sprintf("the metadata gets %s, was %d, and then survives the loss of %s",
			display.Count(int(put.Replicas), "replica"), f.Replicas, display.Count(int(put.Replicas/2), "node")))
	}
	was, is := safety.RetireAfter(f), time.Duration(put.RetireAfterNs)
	switch {
	case is != 0 && safety.HeldUntil(f, eggs.TimeOf(now)) != 0:
		losses = append(losses, "the hold of the restored cluster ends, so the nodes erase blocks that a newer "+
			"backup may need")
	case was > 0 && is < 0:
		losses = append(losses, "the blocks of an offline disk are never rebuilt automatically, was after "+
			cli.DurationInWords(was))
	case was > 0 && is > was:
		losses = append(losses, fmt.Sprintf("the blocks of an offline disk are rebuilt after %s, was %s",
			cli.DurationInWords(is), cli.DurationInWords(was)))
	}
	if ConfirmsRestore(f, put) {
		losses = append(losses, "old versions whose content is lost are discarded")
	}
	return losses
}

func ConfirmsRestore(f *wire.Facts, put *wire.PutCluster) bool {
	return put.RetireAfterNs != 0 && safety.RestoreUnconfirmed(f)
}

// FilesPolicyInWords names the tag files of a directory, and says how to allow changes.
func FilesPolicyInWords(p eggs.FilesPolicy, command, dir string) string {
	if p.Changeable {
		return "changeable"
	}
	return fmt.Sprintf("write-once; to allow appends and changes in place: %s policy set %s files=changeable",
		command, display.ShellWord(dir))
}
