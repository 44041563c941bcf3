// Package promtool has Prometheus' own tool say which alerts fire for what nodes say. The tool is in Debian's package
// prometheus.
package promtool

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Run runs the tool on files, which it writes into a directory of its own.
func Run(files map[string]string, args ...string) error {
	dir, err := os.MkdirTemp("", "eggs-promtool-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	c := exec.Command("promtool", args...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("promtool %s: %w (make needs installs it)\n%.5000s", strings.Join(args, " "), err, out)
	}
	return nil
}

// Series are the time series of a cluster: values in the tool's notation, a minute apart, by name and labels.
type Series map[string]string

const (
	minutes = 180    // that a scenario continues
	ending  = "170m" // when its alerts are checked: each has had its time
)

// Steady is a value that stays as it is.
func Steady(v any) string { return Line(v, 0) }

// Line is a value that changes by so much a minute.
func Line(v any, each float64) string { return fmt.Sprintf("%v%+gx%d", v, each, minutes) }

// Scenario is a cluster for some hours, and the alerts that fire in the end: these and no others.
type Scenario struct {
	Name   string
	Series Series
	Alerts []string
}

// test is a scenario as the tool reads it; JSON is YAML, too. It has no series that the rules don't name, since those
// take nearly all the time.
func (s Scenario) test(rules string) map[string]any {
	series, fire := []any{}, []any{}
	for _, name := range slices.Sorted(maps.Keys(s.Series)) {
		if metric, _, _ := strings.Cut(name, "{"); strings.Contains(rules, metric) {
			series = append(series, map[string]any{"series": name, "values": s.Series[name]})
		}
	}
	for _, a := range s.Alerts {
		fire = append(fire, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", a), "value": 1})
	}
	return map[string]any{
		"name": s.Name, "interval": "1m", "input_series": series,
		"promql_expr_test": []any{map[string]any{
			"expr":      `count by (alertname) (ALERTS{alertstate="firing"}) > bool 0`,
			"eval_time": ending, "exp_samples": fire,
		}},
	}
}

// Check fails when rules raise other alerts than those that a scenario names.
func Check(rules string, scenarios ...Scenario) error {
	var tests []any
	for _, s := range scenarios {
		tests = append(tests, s.test(rules))
	}
	b, err := json.Marshal(map[string]any{
		"rule_files": []string{"rules.yml"}, "evaluation_interval": "5m", "tests": tests,
	})
	if err != nil {
		return err
	}
	return Run(map[string]string{"rules.yml": rules, "test.yml": string(b)}, "test", "rules", "test.yml")
}
