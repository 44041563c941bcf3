package alerts

import (
	"encoding/json"
	"fmt"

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

// row is a question and the charts that answer it.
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

// slowest is how long the slowest hundredth takes at least.
func slowest(m *metrics.Metric, by string) string {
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
		{"Is it well?", []chart{
			now("Status: 0 healthy, 1 degraded, 2 unavailable", "none", "min("+of(metrics.Health)+")"),
			one("Unsafe files", "none", "sum by (class) ("+of(metrics.UnsafeFiles)+")", "{{class}}"),
			now("Nodes down", "none", "min("+of(metrics.NodesDown)+")"),
			now("Groups without a leader", "none", fmt.Sprintf("%d - %s", eggs.Groups, total(of(metrics.GroupsLed)))),
			now("Disks that do not serve", "none", total(of(metrics.DiskFailed))),
			now("Room left", "bytes", total(of(metrics.DiskFree))),
		}},
		{"Is it busy?", []chart{
			one("Requests for names and attributes", "reqps", perSecond(metrics.RequestTime, "kind"), "{{kind}}"),
			one("The slowest hundredth takes", "s", slowest(metrics.RequestTime, "kind"), "{{kind}}"),
			{"Blocks", "Bps", false, []line{
				{total(rate(metrics.DiskRead)), "read"}, {total(rate(metrics.DiskWritten)), "written"},
			}},
			one("Failures", "reqps", "sum by (method) ("+rate(metrics.RequestFailures)+") > 0", "{{method}}"),
			one("Methods", "reqps", "topk(10, "+perSecond(metrics.RequestTime, "method")+")", "{{method}}"),
			one("The slowest hundredth of each takes", "s", slowest(metrics.RequestTime, "method"), "{{method}}"),
			one("Commits", "ops", perSecond(metrics.CommitTime, "instance"), "{{instance}}"),
			one("The slowest hundredth of them takes", "s", slowest(metrics.CommitTime, "instance"), "{{instance}}"),
			one("Clients", "none", of(metrics.Clients), "{{instance}}"),
		}},
		{"Disks", []chart{
			one("A call takes, on the slowest ten", "s",
				"topk(10, "+diskSeconds+`{job=~"$job"})`, "{{instance}} {{disk}}"),
			one("Requests for blocks", "reqps", perSecond(metrics.BlockTime, "method"), "{{method}}"),
			one("The slowest hundredth of them takes", "s", slowest(metrics.BlockTime, "method"), "{{method}}"),
			one("Bad reads", "none", "increase("+of(metrics.DiskBadReads)+"[1h]) > 0", "{{instance}} {{disk}}"),
			{"Room", "bytes", false, []line{
				{total(of(metrics.DiskFree)), "left"}, {total(of(metrics.DiskCapacity)), "in all"},
			}},
			{"Repair", "Bps", false, []line{
				{total(rate(metrics.RepairedBytes)), "made anew"}, {total(rate(metrics.ScrubbedBytes)), "verified"},
			}},
		}},
		{"Mounts", []chart{
			one("Requests of the kernel", "reqps", perSecond(metrics.MountTime, "operation"), "{{operation}}"),
			one("The slowest hundredth takes", "s", slowest(metrics.MountTime, "operation"), "{{operation}}"),
			{"Files", "Bps", false, []line{
				{total(rate(metrics.MountRead)), "read"}, {total(rate(metrics.MountWritten)), "written"},
			}},
			one("Changes not durable yet", "none", of(metrics.MountBehind), "{{instance}}"),
			{"Cache", "reqps", false, []line{
				{total(rate(metrics.MountCacheHits)), "hits"}, {total(rate(metrics.MountCacheMiss)), "misses"},
			}},
			{"Reads that needed more", "reqps", false, []line{
				{total(rate(metrics.MountHedged)), "a disk was late"}, {total(rate(metrics.MountRebuilt)), "parity"},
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
		for k, v := range more {
			p[k] = v
		}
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
