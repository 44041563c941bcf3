package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const workerLimit = 5 * time.Minute // of one process that measures

// system is a file system to be measured.
type system struct {
	name   string       // the first word of its rows' keys
	label  string       // what people call it
	dir    string       // where it is; "" for the client library
	args   []string     // more flags of eggs bench
	pids   func() []int // the processes whose CPU counts
	daemon int          // the mount's process, 0 without one
}

// result is one action's result, as `eggs bench -o json` prints it.
type result struct {
	Action string  `json:"action"`
	Count  int     `json:"count"`
	Rate   float64 `json:"per_second"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
	CPU    float64 `json:"cpu_ms_each"`
	Peak   float64 `json:"peak_mib"`
}

// work runs eggs bench on s and returns its results.
func (e *env) work(ctx context.Context, s system, args ...string) ([]result, error) {
	return e.workFor(ctx, workerLimit, s, args...)
}

// workFor is work for at most limit.
func (e *env) workFor(ctx context.Context, limit time.Duration, s system, args ...string) ([]result, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	all := append([]string{"bench", "-o", "json", "--pids", words(s.pids())}, s.args...)
	if s.dir != "" {
		all = append(all, "--dir", s.dir)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(e.bin, "eggs"), append(all, args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	var out, progressf bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &progressf
	if err := e.clients.within(cmd.Run); err != nil {
		return nil, fmt.Errorf("eggs bench %s: %w: %s", strings.Join(args, " "), err, last(progressf.String(), 300))
	}
	var results []result
	if err := json.Unmarshal(out.Bytes(), &results); err != nil {
		return nil, fmt.Errorf("eggs bench %s: %w", strings.Join(args, " "), err)
	}
	if len(results) == 0 {
		return nil, fmt.Errorf("eggs bench %s: no results", strings.Join(args, " "))
	}
	return results, nil
}

// last is the end of s.
func last(s string, n int) string {
	s = strings.TrimSpace(s)
	return s[max(0, len(s)-n):]
}

func words(pids []int) string {
	var w []string
	for _, p := range pids {
		w = append(w, strconv.Itoa(p))
	}
	return strings.Join(w, " ")
}

// job is what one run of eggs bench measures. It is repeated.
type job struct {
	part    string
	variant string // the middle of its rows' keys
	label   string // "1 KiB, 16 threads"
	only    []string
	args    []string
	hide    []string          // actions that only prepare: they get no row
	names   map[string]string // titles of the rows, by action; else they are made of action and say
	trials  int
}

// run measures j on s and adds a row for each action, also when it fails.
func (e *env) run(ctx context.Context, s system, j job) map[string][]result {
	if ctx.Err() == nil {
		e.progressf("%s %s", s.label, j.label)
	}
	got := map[string][]result{}
	var failed error
	for range max(j.trials, 1) {
		args := append([]string{"--only", strings.Join(j.only, ",")}, j.args...)
		if !slices.Contains(j.args, "--reuse") && !slices.Contains(j.args, "--keep") {
			e.dirNames++
			args = append(args, "--keep", "t"+strconv.Itoa(e.dirNames))
		}
		results, err := e.work(ctx, s, args...)
		if err != nil {
			failed = err
			break
		}
		for _, f := range results {
			got[f.Action] = append(got[f.Action], f)
		}
	}
	if ctx.Err() != nil {
		return got // interrupted: finish says so
	}
	for _, a := range j.only {
		if !slices.Contains(j.hide, a) {
			e.row(s, j, a, got[a], failed)
		}
	}
	return got
}

// row adds the result of one action: its rate, and in rows of their own its latency and CPU if they have a target.
func (e *env) row(s system, j job, action string, f []result, failed error) {
	key := s.name + "." + j.variant + "." + action
	what := fmt.Sprintf("%s %s, %s", s.label, action, j.label)
	if name := j.names[action]; name != "" {
		what = s.label + " " + name
	}
	if len(f) == 0 {
		if failed == nil {
			failed = fmt.Errorf("the worker measured no %s", action)
		}
		e.rep.fail(j.part, what, key, failed)
		return
	}
	pick := func(g func(result) float64) (v []float64) {
		for _, x := range f {
			v = append(v, g(x))
		}
		return v
	}
	cpu, p50 := pick(func(x result) float64 { return x.CPU }), pick(func(x result) float64 { return x.P50 })
	p99 := pick(func(x result) float64 { return x.P99 })
	rate, cpuUnit := pick(func(x result) float64 { return x.Rate }), "ms"
	row := Row{Key: key, Part: j.part, What: what, Unit: "/s", Values: rate}
	switch action {
	case "write", "read", "reread":
		row.Unit, cpuUnit = "MB/s", "s a GB"
		for i := range rate {
			rate[i] *= mibToMB
			cpu[i] *= gbInMiB / 1000
		}
		row.Note = "CPU " + quantity(median(cpu), cpuUnit)
	case "list", "names":
		row.Unit = "entries/s"
		for i := range cpu {
			cpu[i] *= 1000
		}
		cpuUnit = "µs"
		row.Note = "CPU " + quantity(median(cpu), cpuUnit) + " each"
	default:
		row.Note = fmt.Sprintf("p50 %s, p99 %s, CPU %s each", quantity(median(p50), "ms"),
			quantity(median(p99), "ms"), quantity(median(cpu), cpuUnit))
	}
	e.rep.add(row)
	for _, more := range []Row{
		{Key: key + ":p50", What: what + ": p50", Unit: "ms", Values: p50},
		{Key: key + ":p99", What: what + ": p99", Unit: "ms", Values: p99},
		{Key: key + ":cpu", What: what + ": CPU", Unit: cpuUnit, Values: cpu},
	} {
		if slices.ContainsFunc(targets, func(t Target) bool { return t.Key == more.Key }) {
			more.Part = j.part
			e.rep.add(more)
		}
	}
}

// ticks is the CPU time that processes have used so far, in seconds.
func ticks(pids []int) float64 {
	total := 0.0
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(text), ") ")
		if f := strings.Fields(rest); len(f) > 12 {
			user, _ := strconv.ParseFloat(f[11], 64)
			system, _ := strconv.ParseFloat(f[12], 64)
			total += (user + system) / 100
		}
	}
	return total
}

// memory is a line of /proc/PID/status, VmRSS or VmHWM, of all processes together, in MiB.
func memory(pids []int, line string) float64 {
	total := 0.0
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(text), line+":")
		if f := strings.Fields(rest); len(f) > 0 {
			kib, _ := strconv.ParseFloat(f[0], 64)
			total += kib / 1024
		}
	}
	return total
}
