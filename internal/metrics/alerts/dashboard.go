package alerts

import (
	"encoding/json"
	"fmt"
	"maps"

	"eggsfs/eggs"
	"eggsfs/internal/metrics"
)

// line is one expression of a chart, and what it is called there.
type line struct{ expr, legend string }

// chart is one panel.
type chart struct {
	title, unit string
	stat        bool // the present value, large
	lines       []line
}

// row is a titled group of charts.
type row struct {
	title  string
	charts []chart
}

// of selects a metric of the cluster that the dashboard shows.
func of(m *metrics.Metric) string { return m.Name + `{job=~"$job"}` }

func rate(m *metrics.Metric) string { return "rate(" + of(m) + "[5m])" }

// perSecond is how many of a histogram's durations there are in a second.
func perSecond(m *metrics.Metric, by string) string {
	return fmt.Sprintf(`sum by (%s) (rate(%s_count{job=~"$job"}[5m]))`, by, m)
}

// p99 is the 99th percentile of a histogram's durations.
func p99(m *metrics.Metric, by string) string {
	if by != "" {
		by = ", " + by
	}
	return fmt.Sprintf(`histogram_quantile(0.99, sum by (le%s) (rate(%s_bucket{job=~"$job"}[5m])))`, by, m)
}

func total(expr string) string { return "sum(" + expr + ")" }

func rows() []row {
	one := func(title, unit, expr, legend string) chart { return chart{title, unit, false, []line{{expr, legend}}} }
	now := func(title, unit, expr string) chart { return chart{title, unit, true, []line{{expr, ""}}} }
	return []row{
		{"Health", []chart{
			now("Status: 0 healthy, 1 degraded, 2 unavailable", "none", "min("+of(metrics.Health)+")"),
			one("Unsafe files", "none", "sum by (class) ("+of(metrics.UnsafeFiles)+")", "{{class}}"),
			now("Nodes down", "none", "min("+of(metrics.NodesDown)+")"),
			now("Groups without a leader", "none", fmt.Sprintf("%d - %s", eggs.Groups, total(of(metrics.GroupsLed)))),
			now("Disks out of service", "none", total(of(metrics.DiskFailed))),
			now("Free space", "bytes", total(of(metrics.DiskFree))),
		}},
		{"Load", []chart{
			one("Metadata requests", "reqps", perSecond(metrics.RequestTime, "kind"), "{{kind}}"),
			one("Metadata latency p99", "s", p99(metrics.RequestTime, "kind"), "{{kind}}"),
			{"Blocks", "Bps", false, []line{
				{total(rate(metrics.DiskRead)), "read"}, {total(rate(metrics.DiskWritten)), "written"},
			}},
			one("Failures", "reqps", "sum by (method) ("+rate(metrics.RequestFailures)+") > 0", "{{method}}"),
			one("Methods", "reqps", "topk(10, "+perSecond(metrics.RequestTime, "method")+")", "{{method}}"),
			one("Latency p99 by method", "s", p99(metrics.RequestTime, "method"), "{{method}}"),
			one("Commits", "ops", perSecond(metrics.CommitTime, "instance"), "{{instance}}"),
			one("Commit latency p99", "s", p99(metrics.CommitTime, "instance"), "{{instance}}"),
			one("Clients", "none", of(metrics.Clients), "{{instance}}"),
		}},
		{"Disks", []chart{
			one("Mean latency of the ten slowest disks", "s",
				"topk(10, "+diskSeconds+`{job=~"$job"})`, "{{instance}} {{disk}}"),
			one("Block requests", "reqps", perSecond(metrics.BlockTime, "method"), "{{method}}"),
			one("Block latency p99", "s", p99(metrics.BlockTime, "method"), "{{method}}"),
			one("Bad reads", "none", "increase("+of(metrics.DiskBadReads)+"[1h]) > 0", "{{instance}} {{disk}}"),
			{"Space", "bytes", false, []line{
				{total(of(metrics.DiskFree)), "free"},
				{total(of(metrics.DiskCapacity)), "total"},
				{"max(" + of(metrics.SafeFree) + ")", "safe"},
			}},
			{"Repair", "Bps", false, []line{
				{total(rate(metrics.RepairedBytes)), "repaired"}, {total(rate(metrics.ScrubbedBytes)), "verified"},
			}},
		}},
		{"Volumes", []chart{
			one("The ten volumes nearest to a limit", "percentunit", "topk(10, "+volumeFill(of)+")", "{{path}}"),
			one("The ten volumes that store most", "bytes", "topk(10, "+of(metrics.VolumeStored)+")", "{{path}}"),
		}},
		{"Named snapshots", []chart{
			{"Snapshots and schedules", "none", false, []line{
				{"max(" + of(metrics.Snapshots) + ")", "snapshots"},
				{"max(" + of(metrics.Schedules) + ")", "schedules"},
			}},
			one("Delay of schedules", "s", "max("+of(metrics.ScheduleDelay)+")", "delay"),
			one("Pause of changes in the last attempt", "s", "max("+of(metrics.SnapshotPause)+")", "pause"),
			one("Failed attempts", "ops", total(rate(metrics.SnapshotFailures)), "failed"),
		}},
		{"Mirrors", []chart{
			one("Lag of the ten oldest replicas", "s", "topk(10, "+of(metrics.MirrorLag)+")", "{{path}}"),
			one("The ten mirrors nearest to their limit", "percentunit",
				"topk(10, "+of(metrics.MirrorLag)+" / "+of(metrics.MirrorLagLimit)+")", "{{path}}"),
			one("Failed files", "none", of(metrics.MirrorFailedFiles)+" > 0", "{{path}}"),
			one("Abandoned snapshots", "none", "max("+of(metrics.MirrorAbandoned)+")", "snapshots"),
		}},
		{"Mounts", []chart{
			one("FUSE requests", "reqps", perSecond(metrics.MountTime, "operation"), "{{operation}}"),
			one("FUSE latency p99", "s", p99(metrics.MountTime, "operation"), "{{operation}}"),
			{"Files", "Bps", false, []line{
				{total(rate(metrics.MountRead)), "read"}, {total(rate(metrics.MountWritten)), "written"},
			}},
			one("Pending write-behind changes", "none", of(metrics.MountBehind), "{{instance}}"),
			{"Cache", "reqps", false, []line{
				{total(rate(metrics.MountCacheHits)), "hits"}, {total(rate(metrics.MountCacheMiss)), "misses"},
			}},
			{"Hedged and reconstructed reads", "reqps", false, []line{
				{total(rate(metrics.MountHedged)), "hedged"}, {total(rate(metrics.MountRebuilt)), "parity"},
			}},
		}},
	}
}

type object = map[string]any

// The grid of a dashboard has 24 columns.
const (
	columns    = 24
	statHeight = 4
	height     = 7
)

// Dashboard returns the file for Grafana.
func Dashboard() ([]byte, error) {
	source := object{"type": "prometheus", "uid": "${source}"}
	panels, y, id := []object{}, 0, 0
	add := func(kind, title string, x, width, height int, more object) {
		id++
		p := object{"id": id, "type": kind, "title": title, "gridPos": object{"x": x, "y": y, "w": width, "h": height}}
		maps.Copy(p, more)
		panels = append(panels, p)
	}
	for _, r := range rows() {
		add("row", r.title, 0, columns, 1, nil)
		y++
		x, last := 0, 0
		for _, c := range r.charts {
			kind, width, h := "timeseries", columns/3, height
			if c.stat {
				kind, width, h = "stat", columns/4, statHeight
			}
			if x+width > columns {
				x, y = 0, y+last
			}
			var targets []object
			for i, l := range c.lines {
				targets = append(targets, object{
					"refId": string(rune('A' + i)), "expr": l.expr, "legendFormat": l.legend, "datasource": source,
				})
			}
			add(kind, c.title, x, width, h, object{
				"datasource": source, "targets": targets,
				"fieldConfig": object{"defaults": object{"unit": c.unit, "min": 0}, "overrides": []object{}},
			})
			x, last = x+width, h
		}
		y += last
	}
	b, err := json.MarshalIndent(object{
		"title": "EggsFS", "uid": "eggsfs", "schemaVersion": 39, "refresh": "30s", "panels": panels,
		"time": object{"from": "now-1h", "to": "now"}, "tags": []string{"eggsfs"},
		"templating": object{"list": []object{
			{"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
			{
				"name": "job", "label": "Cluster", "type": "query", "datasource": source, "includeAll": true,
				"query": fmt.Sprintf("label_values(%s, job)", metrics.NodeReady), "refresh": 2,
			},
		}},
	}, "", "  ")
	return append(b, '\n'), err
}
