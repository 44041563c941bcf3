package main

import (
	"bytes"
	"cmp"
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

	awaitUploads func() error // for a mount whose fsync(2) does not wait for them; nil for the others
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

	CPUByPID map[int]float64 `json:"cpu_ms_each_by_pid"` // the parts of CPU that are not the caller's
}

// setRate sets the rate and the latencies from the milliseconds of each operation, which it sorts, and the time of all.
func (r *result) setRate(took []float64, seconds float64) {
	slices.Sort(took)
	r.Rate, r.P50, r.P99 = float64(len(took))/seconds, median(took), took[len(took)*99/100]
}

// serversCPU is the part of CPU that is neither the caller's nor that of the mount with the process daemon.
func (r result) serversCPU(daemon int) (ms float64) {
	for pid, used := range r.CPUByPID {
		if pid != daemon {
			ms += used
		}
	}
	return ms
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
	programs := e.programs // the library is part of what is measured
	if s.dir != "" {
		programs = e.bin // all mounts get the same load
		all = append(all, "--dir", s.dir)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(programs, "eggs"), append(all, args...)...)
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

// job is what one run of eggs bench measures.
type job struct {
	part    string
	variant string // the middle of its rows' keys
	label   string // "1 KiB, 16 threads"
	only    []string
	args    []string
	hide    []string          // actions that only prepare: they get no row
	names   map[string]string // titles of the rows, by action; else they are made of action and say
	trials  int               // only of the part s3; the others take turns
}

// run measures one trial of j on s and adds it to a row for each action, also when it fails.
func (e *env) run(ctx context.Context, s system, j job) map[string][]result {
	if ctx.Err() != nil {
		return nil
	}
	e.progressf("%s %s", s.label, j.label)
	args := append([]string{"--only", strings.Join(j.only, ",")}, j.args...)
	if !slices.Contains(j.args, "--reuse") && !slices.Contains(j.args, "--keep") {
		e.dirNames++
		args = append(args, "--keep", "t"+strconv.Itoa(e.dirNames))
	}
	results, err := e.work(ctx, s, args...)
	if ctx.Err() != nil {
		return nil // interrupted: finish says so
	}
	got := map[string][]result{}
	for _, f := range results {
		got[f.Action] = append(got[f.Action], f)
	}
	for _, a := range j.only {
		if err != nil || !slices.Contains(j.hide, a) {
			e.row(s, j, a, got[a], err)
		}
	}
	return got
}

func each(results []result, value func(result) float64) (values []float64) {
	for _, r := range results {
		values = append(values, value(r))
	}
	return values
}

// row adds trials of one action to the row of its rate. The row's note has latency and CPU.
func (e *env) row(s system, j job, action string, f []result, failed error) {
	trial := Row{
		Key: s.name + "." + j.variant + "." + action, Part: j.part, Unit: "/s", results: f,
		What: s.label + " " + cmp.Or(j.names[action], action+", "+j.label),
	}
	if len(f) == 0 {
		trial.Failed = oneLine(cmp.Or(failed, fmt.Errorf("the worker measured no %s", action)))
		e.rep.addTrial(trial)
		return
	}
	rateScale, cpuScale, cpuUnit := 1.0, 1.0, "ms each"
	switch action {
	case "write", "read", "reread":
		trial.Unit, rateScale = "MB/s", mibToMB
		cpuScale, cpuUnit = 1024.0/1000, "s a GiB"
	case "list", "names":
		trial.Unit = "entries/s"
		cpuScale, cpuUnit = 1000, "µs each"
	}
	trial.Values = each(f, func(r result) float64 { return r.Rate * rateScale })
	row := e.rep.addTrial(trial)
	row.Note = e.addCPU(s, row, f, cpuUnit, cpuScale)
	if row.Unit == "/s" {
		p50 := median(each(row.results, func(r result) float64 { return r.P50 }))
		p99 := median(each(row.results, func(r result) float64 { return r.P99 }))
		row.Note = fmt.Sprintf("p50 %s, p99 %s, %s", quantity(p50, "ms"), quantity(p99, "ms"), row.Note)
	}
}

// addCPU adds the CPU time of new trials of a row to rows of their own, if these have a target. It returns a note on
// all trials so far. scale converts milliseconds to unit. With a mount, client and servers are also counted apart.
func (e *env) addCPU(s system, row *Row, trials []result, unit string, scale float64) string {
	type share struct {
		key, label string
		of         func(result) float64
	}
	shares := []share{{"cpu", "CPU", func(r result) float64 { return r.CPU * scale }}}
	if s.daemon > 0 && s.dir != "" {
		shares = append(shares, []share{
			{"client", "CPU of the client", func(r result) float64 { return (r.CPU - r.serversCPU(s.daemon)) * scale }},
			{"servers", "CPU of the servers", func(r result) float64 { return r.serversCPU(s.daemon) * scale }},
		}...)
	}
	var notes []string
	for _, share := range shares {
		key, values := row.Key+":"+share.key, each(trials, share.of)
		if row.cpu == nil {
			row.cpu = map[string][]float64{}
		}
		row.cpu[share.key] = append(row.cpu[share.key], values...)
		notes = append(notes, share.label+" "+quantity(median(row.cpu[share.key]), unit))
		names := func(t Target) bool { return t.Key == key || slices.Contains(t.others(), key) }
		if slices.ContainsFunc(targets, names) {
			e.rep.addTrial(Row{
				Key: key, Part: row.Part, What: row.What + ": " + share.label, Unit: unit, Values: values,
			})
		}
	}
	return strings.Join(notes, ", ")
}

// cpuTimes are the seconds of CPU that processes have used so far.
type cpuTimes map[int]float64

func (s system) cpu() cpuTimes {
	times := cpuTimes{}
	for _, pid := range s.pids() {
		times[pid] = ticks([]int{pid})
	}
	return times
}

// since returns the CPU time of each of count operations, for which the caller itself has used some seconds.
func (before cpuTimes) since(s system, callerSeconds float64, count int) result {
	toMS := 1000 / float64(count)
	r := result{CPU: callerSeconds * toMS, CPUByPID: map[int]float64{}}
	for pid, now := range s.cpu() {
		r.CPUByPID[pid] = (now - before[pid]) * toMS
		r.CPU += r.CPUByPID[pid]
	}
	return r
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

// writtenMiB is how much a process has written to files on local disks so far.
func writtenMiB(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, fmt.Errorf("count the writes of process %d: %w", pid, err)
	}
	_, rest, _ := strings.Cut(string(text), "\nwrite_bytes:")
	var written float64
	if _, err := fmt.Sscan(rest, &written); err != nil {
		return 0, fmt.Errorf("count the writes of process %d: write_bytes: %w", pid, err)
	}
	return written / (1 << 20), nil
}
