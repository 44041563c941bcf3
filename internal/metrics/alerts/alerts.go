package alerts

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/metrics"
)

// Alert is one rule. Nodes of one cluster are one job of Prometheus.
type Alert struct {
	Name     string
	Severity string // critical: files can't be used, or soon can't; warning: it can wait for the morning
	For      string
	Expr     string
	Summary  string
	Page     string // of docs/runbook
}

// diskSeconds is what a rule records: how long each disk takes for a call.
const diskSeconds = "eggsfs:disk_call_seconds"

var sum = "sum by (job) "

// callSeconds returns how long a call to each disk takes.
func callSeconds() string {
	by := "sum by (job, instance, disk, class) "
	return fmt.Sprintf("%s(rate(%s[10m]))\n/\n(%s(rate(%s[10m])) > 0)", by, metrics.DiskSeconds, by, metrics.DiskCalls)
}

// Limits of the alert for full disks.
const (
	fullBelow   = 0.05 // fraction of a disk's capacity
	widestSpans = 6    // disks that the default layout needs: 4+2
)

// noNodeAnswers selects the jobs without a node that can be scraped. A job is a cluster if it had nodes during the last
// day, or if it is named after EggsFS and all its targets are down. The last clause is for a job that has no targets.
func noNodeAnswers() string {
	return fmt.Sprintf(`(count by (job) (up) and count by (job) (last_over_time(%[1]s[1d]))
  unless count by (job) (%[1]s))
or max by (job) (up{job=~"eggs.*"}) == 0
or on () absent(%[1]s)`, metrics.NodeReady)
}

// disksFull selects the clusters with little free space in all, or with most disks full and too few left for a span.
// One large disk can dominate the sum, but it takes only one block of each span.
func disksFull() string {
	free := fmt.Sprintf("%s / (%s > 0)", metrics.DiskFree, metrics.DiskCapacity)
	return fmt.Sprintf(`sum by (job) (%[1]s) / sum by (job) (%[2]s) < %[4]v
or avg by (job) (%[3]s < bool %[4]v) > 0.5
and sum by (job) (%[3]s >= bool %[4]v) < %[5]d`, metrics.DiskFree, metrics.DiskCapacity, free, fullBelow, widestSpans)
}

// unsafeFiles selects the clusters that have files of these classes.
func unsafeFiles(classes string) string {
	return fmt.Sprintf("%s(%s{class=~%q}) > 0", sum, metrics.UnsafeFiles, classes)
}

// unlessFiring suppresses an alert in the jobs in which an alert with these labels fires.
func unlessFiring(labels string) string {
	return fmt.Sprintf("\nunless on (job) ALERTS{alertstate=\"firing\", %s}", labels)
}

// verdictAlerts cover whatever eggs status reports and no other alert explains. They come last, so that they see the
// other alerts of the same evaluation, and wait longer than those with a short delay.
func verdictAlerts() []Alert {
	health := fmt.Sprintf("min by (job) (%s)", metrics.Health) // a node that is cut off sees more problems
	return []Alert{
		{
			"EggsUnavailable", "critical", "15m",
			health + " == 2" + unlessFiring(`alertname=~"Eggs.+", alertname!="EggsUnavailable", severity="critical"`),
			"Some files can't be read or written: 'eggs status' says why.", "status-not-healthy",
		},
		{
			"EggsDegraded", "warning", "1h",
			health + " == 1" +
				unlessFiring(`alertname=~"Eggs.+", alertname!~"Eggs(Degraded|VolumeNearLimit|MirrorAbandoned)"`),
			"The cluster has been degraded for an hour: 'eggs status' says why.", "status-not-healthy",
		},
	}
}

// All returns the alerts, the worst first. What follows from a cause that has an alert of its own raises no other.
func All() []Alert {
	return slices.Concat(bugAlerts(), causeAlerts(), spaceAlerts(), redundancyAlerts(), mirrorAlerts(),
		[]Alert{snapshotAlert(), volumeAlert()},
		verdictAlerts())
}

// bugAlerts are about the panics and hangs that nodes have survived.
func bugAlerts() []Alert {
	stopped := fmt.Sprintf("max by (job, group, entry, function) (%s)", metrics.ReplicaStopped)
	const what = "group {{ $labels.group }} at entry {{ $labels.entry }}, in {{ $labels.function }}."
	return []Alert{
		{
			"EggsGroupStopped", "critical", "1m",
			fmt.Sprintf("%s\nand on (job) max by (job) (%s) > 0", stopped, metrics.GroupsStopped),
			"A bug has stopped " + what, "group-stopped",
		},
		{
			"EggsReplicaStopped", "warning", "5m",
			stopped + unlessFiring(`alertname="EggsGroupStopped"`),
			"A bug has stopped a replica of " + what, "group-stopped",
		},
		{
			"EggsBug", "warning", "10m",
			fmt.Sprintf("%s(increase(%s[1h])) > 0", sum, metrics.Bugs) +
				unlessFiring(`alertname=~"Eggs(Group|Replica)Stopped"`),
			"Work has failed because of a bug: 'eggs status' names the function.", "bug-report",
		},
	}
}

// mirrorAlerts are about the second site, whichever node leads the coordinator. An abandoned snapshot does not make the
// cluster degraded, so it suppresses no other alert.
func mirrorAlerts() []Alert {
	return []Alert{
		{
			"EggsMirrorLagging", "warning", "5m",
			fmt.Sprintf("max by (job, volume, path) (%s > %s)", metrics.MirrorLag, metrics.MirrorLagLimit) +
				unlessFiring(`alertname="EggsNoMajority"`),
			"Replica {{ $labels.path }} is {{ $value | humanizeDuration }} behind its source.", "mirror-lagging",
		},
		{
			"EggsMirrorAbandoned", "warning", "15m",
			fmt.Sprintf("max by (job) (%s) > 0", metrics.MirrorAbandoned),
			"Snapshots of mirrors are older than seven days, and retain space: {{ $value }}.", "mirror-abandoned",
		},
	}
}

// snapshotAlert is about schedules that create no snapshots, whichever node leads the coordinator.
func snapshotAlert() Alert {
	return Alert{
		"EggsSnapshotOverdue", "warning", "15m",
		fmt.Sprintf("max by (job) (%s + %s) > 0", metrics.SchedulesOverdue, metrics.SchedulesSuspended) +
			unlessFiring(`alertname="EggsNoMajority"`),
		"Snapshot schedules have missed two periods, or their directory is removed: {{ $value }}.", "snapshot-overdue",
	}
}

// volumeFill returns the largest fraction of a limit that each volume uses, whichever node exports it. name selects the
// series of a metric.
func volumeFill(name func(*metrics.Metric) string) string {
	ratio := func(used, limit *metrics.Metric) string {
		return fmt.Sprintf(`label_replace(%s / %s, "limit", %q, "", "")`, name(used), name(limit), limit.Name)
	}
	return fmt.Sprintf("max by (job, volume, path) (%s or %s or %s)",
		ratio(metrics.VolumeBytes, metrics.VolumeBytesLimit), ratio(metrics.VolumeFiles, metrics.VolumeFilesLimit),
		ratio(metrics.VolumeStored, metrics.VolumeStoredLimit))
}

// volumeAlert is about one group of users. It says nothing about the cluster, so it suppresses no other alert.
func volumeAlert() Alert {
	return Alert{
		"EggsVolumeNearLimit", "warning", "15m",
		fmt.Sprintf("%s >= %v", volumeFill((*metrics.Metric).String), metrics.VolumeNearLimit),
		"Volume {{ $labels.path }} is at {{ $value | humanizePercentage }} of a limit.", "volume-full",
	}
}

// redundancyAlerts are about redundancy that is missing while all nodes and disks answer.
func redundancyAlerts() []Alert {
	return []Alert{
		{
			"EggsNodeLost", "warning", "1h",
			fmt.Sprintf("max by (job) (%s) > 0", metrics.NodesLost),
			"Nodes were declared lost, and their replicas are not replaced: {{ $value }}.", "node-lost",
		},
		{
			"EggsNodeNotReady", "warning", "1h",
			fmt.Sprintf("%s == 0", metrics.NodeReady) + unlessFiring(`alertname="EggsNoMajority"`),
			"Node {{ $labels.instance }} has not become ready within an hour.", "status-not-healthy",
		},
		{
			"EggsSpansNarrow", "warning", "2h",
			fmt.Sprintf("%s(%s) > 0", sum, metrics.NarrowSpans) +
				unlessFiring(`alertname=~"Eggs(NoMajority|NodeDown|NodeLost|DiskFailed|DisksFull|RepairStuck)"`),
			"Spans have had fewer blocks than their policy specifies for two hours: {{ $value }}.",
			"status-not-healthy",
		},
		{
			"EggsFilesUnsafe", "warning", "30m",
			// Files at risk are expected in a cluster that is too small, or without parity. It is healthy then.
			fmt.Sprintf("(%s\nor %s and min by (job) (%s) > 0)", unsafeFiles("degraded|below_policy"),
				unsafeFiles("at_risk"), metrics.Health) + unlessFiring(`alertname=~"Eggs(NoMajority|FilesUnreadable|`+
				`SpansLost|NodeDown|NodeLost|DiskFailed|DisksFull|RepairStuck)"`),
			"Files are degraded, below their policy, or would not survive the loss of a node: {{ $value }}.",
			"files-unsafe",
		},
		{
			"EggsBackupFailing", "warning", "15m",
			fmt.Sprintf("%s > 0", metrics.BackupFailing) + unlessFiring(`alertname="EggsNoMajority"`),
			"Automatic backups of {{ $labels.instance }} fail or are overdue.", "backup-failing",
		},
		{
			"EggsScrubOverdue", "warning", "15m",
			fmt.Sprintf("sum by (job, instance) (%s) > 0", metrics.ScrubOverdue) +
				unlessFiring(`alertname="EggsNoMajority"`),
			"Disks of {{ $labels.instance }} have not verified their blocks in time: {{ $value }}.", "scrub-overdue",
		},
		{
			"EggsBadBlocks", "warning", "15m",
			fmt.Sprintf("(%[1]s(increase(%[2]s[6h])) > 0\nor %[1]s(increase(%[3]s[6h]) unless %[4]s > 0) > 0)", sum,
				metrics.ScrubBadBlocks, metrics.DiskBadReads, metrics.DiskFailed) +
				unlessFiring(`alertname="EggsSpansLost"`),
			"Missing or corrupt blocks were found during the last six hours: a disk may be failing.", "bad-blocks",
		},
	}
}

// spaceAlerts are about the free space of the disks.
func spaceAlerts() []Alert {
	return []Alert{
		{
			"EggsDisksFull", "critical", "10m",
			disksFull(),
			"The disks are full, or too few of them have free space.", "disk-full",
		},
		{
			"EggsDisksFillUp", "warning", "1h",
			fmt.Sprintf("((max by (job) (%s) or %s(%s))\n/ %s(-deriv(%s[6h])) > 0) < %d * 86400",
				metrics.SafeFree, sum, metrics.DiskFree, sum, metrics.DiskFree, metrics.FullInDays),
			"The safe space will be used up in {{ $value | humanizeDuration }}.", "disk-full",
		},
		{
			"EggsSafeSpaceLow", "warning", "1h",
			fmt.Sprintf("max by (job) (%s / %s) <= %v", metrics.SafeFree, metrics.SafeCapacity,
				(100-metrics.LowSpacePercent)/100.0) + unlessFiring(`alertname="EggsDisksFull"`),
			"Little space is left for files that survive the loss of a node: 'eggs status' says where to add disks.",
			"disk-full",
		},
	}
}

// causeAlerts are about nodes, disks and requests that fail.
func causeAlerts() []Alert {
	noMajority := fmt.Sprintf("(%s(%s) < %d and max by (job) (%s) > 0)", sum, metrics.GroupsLed, eggs.Groups,
		metrics.Leaderless)
	onlyStopped := fmt.Sprintf("%s(%s) + max by (job) (%s) >= %d", sum, metrics.GroupsLed, metrics.GroupsStopped,
		eggs.Groups)
	return []Alert{
		{
			"EggsNoMajority", "critical", "1m",
			"(" + noMajority + "\nunless " + onlyStopped + ")\nor " + noNodeAnswers(),
			"Directories can't be used: too few nodes are up, or none.", "no-majority",
		},
		{
			"EggsFilesUnreadable", "critical", "5m",
			unsafeFiles("lost|unavailable") + unlessFiring(`alertname="EggsNoMajority"`),
			"Files are lost or unavailable: {{ $value }}.", "files-unsafe",
		},
		{
			"EggsSpansLost", "critical", "10m",
			fmt.Sprintf("%s(increase(%s[15m])) > 0", sum, metrics.LostSpans),
			"Files can't be read: a span has more unreachable blocks than parity blocks.", "disk-dead",
		},
		{
			"EggsNodeDown", "warning", "5m",
			fmt.Sprintf("min by (job) (%s) > 0", metrics.NodesDown),
			"Nodes of the cluster are down: {{ $value }}.", "node-down",
		},
		{
			"EggsDiskFailed", "warning", "5m",
			fmt.Sprintf("%s > 0", metrics.DiskFailed),
			"Disk {{ $labels.disk }} of {{ $labels.instance }} is out of service.", "disk-dead",
		},
		{
			"EggsDiskSlow", "warning", "15m",
			fmt.Sprintf("%s > %v\nand\n%s > on (job, class) group_left () (%d * quantile by (job, class) (0.5, %s))",
				diskSeconds, metrics.SlowCall.Seconds(), diskSeconds, metrics.SlowFactor, diskSeconds),
			"Disk {{ $labels.disk }} of {{ $labels.instance }} takes {{ $value | humanizeDuration }} per " +
				"operation, much longer than the others.", "disk-slow",
		},
		{
			"EggsLinkSlow", "warning", "5m",
			fmt.Sprintf("%s > 0", metrics.LinkFaulty),
			"The network link to the node at {{ $labels.peer }} is slow or loses packets.", "link-slow",
		},
		{
			"EggsClockWrong", "warning", "2m",
			fmt.Sprintf("%s > 0", metrics.ClockWrong),
			"The clock of {{ $labels.instance }} differs from the others'.", "clock-wrong",
		},
		{
			"EggsDataFolderFull", "warning", "5m",
			fmt.Sprintf("%s > 0", metrics.DataShort),
			"The data directory of {{ $labels.instance }} is low on free space for metadata and small files.",
			"disk-full",
		},
		{
			"EggsDataStalled", "warning", "2m",
			fmt.Sprintf("%s > 0", metrics.DataStalled),
			"The device of the data directory of {{ $labels.instance }} does not respond.", "data-stalled",
		},
		{
			"EggsRequestsFail", "warning", "10m",
			fmt.Sprintf("%s(rate(%s[5m])) / %s(rate(%s_count[5m])) > %v\nand %s(rate(%s[5m])) > %v\nunless %s",
				sum, metrics.RequestFailures, sum, metrics.RequestTime, metrics.FailingShare,
				sum, metrics.RequestFailures, metrics.FailingRate, noMajority),
			"{{ $value | humanizePercentage }} of metadata requests fail.", "requests-fail",
		},
		{
			"EggsRepairStuck", "warning", "1h",
			// Each file is tried every ten minutes at least. RepairQueue is 0 between two rounds.
			fmt.Sprintf("%s(increase(%s[30m])) > 0\nand %s(increase(%s[1h])) == 0\nunless %s(increase(%s[30m])) > 0",
				sum, metrics.RepairFailures, sum, metrics.RepairedBlocks, sum, metrics.LostSpans),
			"Lost blocks are not being rebuilt: every attempt in the last hour has failed.", "repair-stuck",
		},
	}
}
