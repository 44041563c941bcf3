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
	"regexp"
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
		return fmt.Errorf("promtool %s: %w (make deps installs it)\n%.5000s", strings.Join(args, " "), err, out)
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

var jobLabel = regexp.MustCompile(`\bjob="[^"]*`)

// input returns the scenario's series as the tool reads them, with its name appended to their jobs. It has no series
// that the rules don't name, since those take nearly all the time.
func (s Scenario) input(rules string) (series []any) {
	rename := func(job string) string { return job + "/" + s.Name }
	for _, name := range slices.Sorted(maps.Keys(s.Series)) {
		if metric, _, _ := strings.Cut(name, "{"); strings.Contains(rules, metric) {
			renamed := jobLabel.ReplaceAllStringFunc(name, rename)
			series = append(series, map[string]any{"series": renamed, "values": s.Series[name]})
		}
	}
	return series
}

// test returns the tool's test of the alerts that have one of the scenario's jobs, or no job.
func (s Scenario) test() map[string]any {
	fire, jobs := []any{}, "|.*/"+regexp.QuoteMeta(s.Name)
	for _, a := range s.Alerts {
		fire = append(fire, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", a), "value": 1})
	}
	return map[string]any{
		"expr":      fmt.Sprintf(`count by (alertname) (ALERTS{alertstate="firing", job=~%q}) > bool 0`, jobs),
		"eval_time": ending, "exp_samples": fire,
	}
}

// Check fails when rules raise other alerts than those that a scenario names. The scenarios are clusters of one
// Prometheus, which evaluates the rules once for all of them. So their names must differ, and a scenario in which
// Prometheus has no node at all needs a call of its own.
func Check(rules string, scenarios ...Scenario) error {
	var series, tests []any
	for _, s := range scenarios {
		series, tests = append(series, s.input(rules)...), append(tests, s.test())
	}
	b, err := json.Marshal(map[string]any{ // JSON is YAML, too
		"rule_files": []string{"rules.yml"}, "evaluation_interval": "5m",
		"tests": []any{map[string]any{"interval": "1m", "input_series": series, "promql_expr_test": tests}},
	})
	if err != nil {
		return err
	}
	return Run(map[string]string{"rules.yml": rules, "test.yml": string(b)}, "test", "rules", "test.yml")
}
