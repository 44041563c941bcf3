package alerts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/metrics"
	"eggsfs/internal/testing/needs"
	"eggsfs/jepsen/promtool"
)

// Prometheus takes the rules, and understands each expression of the dashboard.
func TestPrometheusReads(t *testing.T) {
	needs.Programs(t, "promtool")
	var charts strings.Builder
	charts.WriteString("groups:\n- name: charts\n  rules:\n")
	n := 0
	for _, r := range rows() {
		for _, c := range r.charts {
			for _, l := range c.lines {
				n++
				fmt.Fprintf(&charts, "  - record: chart%d\n    expr: |-\n      %s\n", n, l.expr)
			}
		}
	}
	err := promtool.Run(map[string]string{"rules.yml": Rules(), "charts.yml": charts.String()},
		"check", "rules", "rules.yml", "charts.yml")
	if err != nil {
		t.Error(err)
	}
}

// world is the time series of a cluster: values in the notation of promtool, by series.
type world map[string]string

// at names a series of a node.
func at(m *metrics.Metric, node string, labels ...string) string {
	return named(m.Name, m, node, labels...)
}

func named(name string, m *metrics.Metric, node string, labels ...string) string {
	text := fmt.Sprintf(`%s{job="eggsfs",instance=%q`, name, node)
	for i, l := range labels {
		text += fmt.Sprintf(`,%s=%q`, m.Labels[i], l)
	}
	return text + "}"
}

// steady ends a value that stays as it is.
var steady = promtool.Steady("")

// each is a counter that grows by n a minute.
func each(n float64) string { return promtool.Line(0, n) }

// healthy is a cluster of three nodes with two disks each, under some load, for some hours.
func healthy() world {
	w := world{}
	for i, node := range []string{"a", "b", "c"} {
		for m, v := range map[*metrics.Metric]int{
			metrics.NodeReady: 1, metrics.GroupsLed: []int{86, 86, 85}[i], metrics.Leaderless: 0, metrics.NodesDown: 0,
			metrics.DataStalled: 0,
			metrics.ClockWrong:  0, metrics.DataShort: 0, metrics.RepairQueue: 0, metrics.RepairFailures: 0,
			metrics.RepairedBlocks: 0, metrics.LostSpans: 0,
		} {
			w[at(m, node)] = fmt.Sprint(v, steady)
		}
		w[named(metrics.RequestTime.Name+"_count", metrics.RequestTime, node, "query", "lookup")] = each(6000)
		w[at(metrics.RequestFailures, node, "query", "lookup")] = each(5)
		for _, disk := range []string{"1", "2"} {
			w[at(metrics.DiskFailed, node, node+disk)] = "0" + steady
			w[at(metrics.DiskCapacity, node, node+disk)] = "1000e9" + steady
			w[at(metrics.DiskFree, node, node+disk)] = "600e9" + steady
			w[at(metrics.DiskCalls, node, node+disk, "hdd", "write")] = each(600)
			w[at(metrics.DiskSeconds, node, node+disk, "hdd", "write")] = each(6)
		}
	}
	return w
}

// without is the cluster without what a node says: it is down, or cut off from Prometheus.
func (w world) without(nodes ...string) world {
	maps.DeleteFunc(w, func(series, _ string) bool {
		return slices.ContainsFunc(nodes, func(n string) bool { return strings.Contains(series, `instance="`+n+`"`) })
	})
	return w
}

// with is the cluster with other values: a series, then its value, and so on.
func (w world) with(pairs ...string) world {
	for i := 0; i < len(pairs); i += 2 {
		w[pairs[i]] = pairs[i+1]
	}
	return w
}

// all gives a metric the same value in all series.
func (w world) all(m *metrics.Metric, v string) world {
	for series := range w {
		if strings.HasPrefix(series, m.Name+"{") {
			w[series] = v
		}
	}
	return w
}

// scenario is a cluster, and the alerts that it must cause: these and no others.
type scenario struct {
	name   string
	world  world
	alerts []string
}

// checkAlerts has promtool evaluate scenarios. It fails when other alerts fire than those that a scenario names.
func checkAlerts(scenarios ...scenario) error {
	var all []promtool.Scenario
	for _, s := range scenarios {
		all = append(all, promtool.Scenario{Name: s.name, Series: promtool.Series(s.world), Alerts: s.alerts})
	}
	return promtool.Check(Rules(), all...)
}

// lastingScenarios are conditions that once lasted for hours without an alert. They have few series, since promtool's
// time grows with their number.
func lastingScenarios() []scenario {
	zero, one := "0"+steady, "1"+steady
	node := func(health string, pairs ...string) world {
		return world{at(metrics.NodeReady, "a"): one, at(metrics.Health, "a"): health + steady}.with(pairs...)
	}
	fire := func(alerts ...string) []string { return alerts }
	volume := func(m *metrics.Metric, v string) []string { return []string{at(m, "a", "7", "/ann"), v + steady} }
	schedules := func(leader, overdue, suspended string) []string {
		return []string{at(metrics.SchedulesOverdue, leader), overdue, at(metrics.SchedulesSuspended, leader), suspended}
	}
	full := node("2", at(metrics.DiskFree, "a", "large"), "9e12"+steady,
		at(metrics.DiskCapacity, "a", "large"), "9e12"+steady)
	for _, disk := range []string{"1", "2"} {
		full.with(at(metrics.DiskFree, "a", disk), zero, at(metrics.DiskCapacity, "a", disk), "1e12"+steady)
	}
	stopped := func(led, groups string) world {
		return node("2", at(metrics.ReplicaStopped, "a", "17", "99", "raftshard.f"), one, at(metrics.Bugs, "a"), "0x170 1x10",
			at(metrics.GroupsLed, "a"), led+steady, at(metrics.GroupsStopped, "a"), groups+steady,
			at(metrics.Leaderless, "a"), one)
	}
	return []scenario{
		{"a group is stopped", stopped("256", "1"), fire("EggsGroupStopped")},
		{"others have no majority, too", stopped("100", "1"), fire("EggsGroupStopped", "EggsNoMajority")},
		{"one replica is stopped", stopped("257", "0").all(metrics.Health, one), fire("EggsReplicaStopped")},
		{"a query keeps panicking", node("1", at(metrics.Bugs, "a"), each(1)), fire("EggsBug")},
		{
			"a second cluster is down since Prometheus started",
			node("0", `up{job="eggsfs-b",instance="x"}`, zero), fire("EggsNoMajority"),
		},
		{
			"all nodes of a second cluster went down, and its mount answers",
			node("0", `up{job="b",instance="x"}`, "1x10 0x170", `up{job="b",instance="mount"}`, one,
				metrics.NodeReady.Name+`{job="b",instance="x"}`, "1x10 stale"),
			fire("EggsNoMajority"),
		},
		{
			"another program is down, a job has only mounts, and only one node finds the cluster unavailable",
			node("0", `up{job="db",instance="x"}`, zero, `up{job="eggsfuse",instance="y"}`, one,
				at(metrics.Health, "c"), "2"+steady), nil,
		},
		{"a node is not ready", node("1", at(metrics.NodeReady, "b"), zero), fire("EggsNodeNotReady")},
		{"spans stay narrow", node("1", at(metrics.NarrowSpans, "a"), "7"+steady), fire("EggsSpansNarrow")},
		{
			"spans are narrow and reads fail since a disk fails",
			node("1", at(metrics.NarrowSpans, "a"), "7"+steady, at(metrics.DiskFailed, "a", "a1"), one,
				at(metrics.DiskBadReads, "a", "a1"), each(1)),
			fire("EggsDiskFailed"),
		},
		{"the scrubber found a bad block", node("0", at(metrics.ScrubBadBlocks, "a"), "0x20 1x160"), fire("EggsBadBlocks")},
		{"reads meet bad blocks", node("0", at(metrics.DiskBadReads, "a", "a1"), each(1)), fire("EggsBadBlocks")},
		{"all disks are full but a large one", full, fire("EggsDisksFull")},
		{"a lost node is not replaced", node("1", at(metrics.NodesLost, "a"), one), fire("EggsNodeLost")},
		{"files are lost", node("2", at(metrics.UnsafeFiles, "a", "lost"), one), fire("EggsFilesUnreadable")},
		{"files stay degraded", node("1", at(metrics.UnsafeFiles, "a", "degraded"), one), fire("EggsFilesUnsafe")},
		{"a node holds too many blocks", node("1", at(metrics.UnsafeFiles, "a", "at_risk"), one), fire("EggsFilesUnsafe")},
		{"a single node holds all blocks", node("0", at(metrics.UnsafeFiles, "a", "at_risk"), one), nil},
		{"backups fail", node("1", at(metrics.BackupFailing, "a"), one), fire("EggsBackupFailing")},
		{"a scrub is overdue", node("1", at(metrics.ScrubOverdue, "a", "a1"), one), fire("EggsScrubOverdue")},
		{"schedules run", node("0", schedules("a", zero, zero)...), nil},
		{"a schedule is overdue", node("1", schedules("a", one, zero)...), fire("EggsSnapshotOverdue")},
		{"a schedule's directory is removed", node("1", schedules("a", zero, one)...), fire("EggsSnapshotOverdue")},
		{"a volume without limits is large", node("0", volume(metrics.VolumeStored, "1e15")...), nil},
		{
			"a volume is below its limit",
			node("0", volume(metrics.VolumeBytes, "89")...).with(volume(metrics.VolumeBytesLimit, "100")...), nil,
		},
		{
			"a volume is near its second limit, which does not explain why the cluster is degraded",
			node("1", slices.Concat(volume(metrics.VolumeBytes, "1"), volume(metrics.VolumeBytesLimit, "100"),
				volume(metrics.VolumeStored, "90"), volume(metrics.VolumeStoredLimit, "100"))...),
			fire("EggsVolumeNearLimit", "EggsDegraded"),
		},
		{
			"one mirror is at its limit, and a much older one has none",
			node("0", slices.Concat(volume(metrics.MirrorLag, "3600"), volume(metrics.MirrorLagLimit, "3600"))...).
				with(at(metrics.MirrorLag, "a", "8", "/bob"), "1e6"+steady, at(metrics.MirrorAbandoned, "a"), zero),
			nil,
		},
		{
			"a mirror has stopped",
			node("1", volume(metrics.MirrorLagLimit, "3600")...).with(at(metrics.MirrorLag, "a", "7", "/ann"), each(60)),
			fire("EggsMirrorLagging"),
		},
		{
			"a mirror has abandoned a snapshot, which does not explain why the cluster is degraded",
			node("1", at(metrics.MirrorAbandoned, "a"), one), fire("EggsMirrorAbandoned", "EggsDegraded"),
		},
		{"degraded for another reason", node("1"), fire("EggsDegraded")},
		{"unavailable for another reason", node("2"), fire("EggsUnavailable")},
	}
}

// Each alert fires for what it is about, and nothing else fires with it.
func TestAlertsFire(t *testing.T) {
	needs.Programs(t, "promtool")
	t.Parallel()
	down := func(w world, n string, nodes ...string) world {
		for _, node := range nodes {
			w[at(metrics.NodesDown, node)] = n + steady
		}
		return w
	}
	led := func(node string, n int) []string { return []string{at(metrics.GroupsLed, node), fmt.Sprint(n, steady)} }
	others := slices.Concat(led("a", 129), led("b", 128))
	scenarios := []scenario{
		{"all is well", healthy(), nil},
		{"a node is down", down(healthy().without("c").with(others...), "1", "a", "b"), []string{"EggsNodeDown"}},
		{
			"a node is cut off, and hears no leader",
			down(down(healthy().with(others...), "1", "a", "b"), "2", "c").
				with(at(metrics.GroupsLed, "c"), "0"+steady, at(metrics.Leaderless, "c"), "257"+steady),
			[]string{"EggsNodeDown"},
		},
		{
			"two of three nodes are down",
			down(healthy().without("b", "c"), "2", "a").all(metrics.RequestFailures, each(300)).
				with(at(metrics.GroupsLed, "a"), "0"+steady, at(metrics.Leaderless, "a"), "257"+steady),
			[]string{"EggsNoMajority", "EggsNodeDown"},
		},
		{"a disk fails", healthy().with(at(metrics.DiskFailed, "a", "a1"), "1"+steady), []string{"EggsDiskFailed"}},
		{
			"a disk is slow", healthy().with(at(metrics.DiskSeconds, "a", "a1", "hdd", "write"), each(300)),
			[]string{"EggsDiskSlow"},
		},
		{"all disks are busy", healthy().all(metrics.DiskSeconds, each(300)), nil},
		{"a link is slow", healthy().with(at(metrics.LinkFaulty, "b", "c"), "1"+steady), []string{"EggsLinkSlow"}},
		{"a link is good", healthy().with(at(metrics.LinkFaulty, "b", "c"), "0"+steady), nil},
		{"a clock is wrong", healthy().with(at(metrics.ClockWrong, "b"), "1"+steady), []string{"EggsClockWrong"}},
		{"a stalled log", healthy().with(at(metrics.DataStalled, "b"), "1"+steady), []string{"EggsDataStalled"}},
		{"no space for metadata", healthy().with(at(metrics.DataShort, "b"), "1"+steady), []string{"EggsDataFolderFull"}},
		{"a day is left", healthy().all(metrics.DiskFree, "600e9-0.3e9x180"), []string{"EggsDisksFillUp"}},
		{
			"a day of safe space is left",
			healthy().all(metrics.DiskFree, "600e9-0.01e9x180").with(at(metrics.SafeFree, "a"), "50e9"+steady),
			[]string{"EggsDisksFillUp"},
		},
		{
			"one node of three is nearly full",
			healthy().with(at(metrics.SafeFree, "a"), "1e11"+steady).with(at(metrics.SafeCapacity, "a"), "1e12"+steady),
			[]string{"EggsSafeSpaceLow"},
		},
		{
			"it has a fifth left",
			healthy().with(at(metrics.SafeFree, "a"), "2e11"+steady).with(at(metrics.SafeCapacity, "a"), "1e12"+steady), nil,
		},
		{"a month is left", healthy().all(metrics.DiskFree, "600e9-0.01e9x180"), nil},
		{"one disk is full", healthy().with(at(metrics.DiskFree, "a", "a1"), "0"+steady), nil},
		{"all disks are full", healthy().all(metrics.DiskFree, "1e9"+steady), []string{"EggsDisksFull"}},
		{"requests fail", healthy().all(metrics.RequestFailures, each(300)), []string{"EggsRequestsFail"}},
		{"spans are lost", healthy().with(at(metrics.LostSpans, "a"), each(1)), []string{"EggsSpansLost"}},
		{
			"repair fails for one file, which is tried every ten minutes",
			healthy().with(at(metrics.RepairFailures, "a"), each(0.1)),
			[]string{"EggsRepairStuck"},
		},
		{
			"repair has failed, since spans are lost",
			healthy().all(metrics.RepairFailures, each(1)).all(metrics.LostSpans, each(1)),
			[]string{"EggsSpansLost"},
		},
		{
			"repair gets on, with some failures",
			healthy().all(metrics.RepairFailures, each(1)).all(metrics.RepairedBlocks, each(1)), nil,
		},
	}
	scenarios = append(scenarios, lastingScenarios()...)
	if err := checkAlerts(scenarios...); err != nil {
		t.Error(err)
	}
	if err := checkAlerts(scenario{"no node answers", world{}, []string{"EggsNoMajority"}}); err != nil {
		t.Error(err)
	}
	for _, wrong := range []scenario{
		{"an alert too many", healthy(), []string{"EggsNodeDown"}},
		{"an alert is missing", world{}, nil},
	} {
		if checkAlerts(wrong) == nil {
			t.Errorf("nobody notices: %s", wrong.name)
		}
	}
	for _, a := range All() {
		if !slices.ContainsFunc(scenarios, func(s scenario) bool { return slices.Contains(s.alerts, a.Name) }) {
			t.Errorf("no story makes %s fire", a.Name)
		}
	}
}
