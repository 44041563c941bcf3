package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"eggsfs/internal/backoff"
)

// The pattern of IO500's mdtest-hard.
const (
	sharedRanks    = 4
	sharedFileSize = 3901
)

// sharedPhases are in their order. All but the first work on the files of a rank of the other mount.
var sharedPhases = []struct{ action, label string }{
	{"create", "create with O_RDWR"}, {"stat", "stat"}, {"get", "read"}, {"unlink", "delete"},
}

// afterCreates stands for the phases that IO500 runs before its stat phase. A directory that has changed often is not
// leased for up to a second. Without this pause the rate of stat would depend on when in that second the creates end.
const afterCreates = 1100 * time.Millisecond

// rankOrder has a rank do one action on each file of a rank.
type rankOrder struct {
	Action, Dir  string
	Owner, Count int
}

// rankReport answers a rankOrder.
type rankReport struct {
	Milliseconds []float64 // of each file
	Failed       string
}

// serveRank is the process of a rank. It carries out orders until its input ends.
func serveRank(in io.Reader, out io.Writer) error {
	orders, reports := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var o rankOrder
		if err := orders.Decode(&o); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := reports.Encode(o.run()); err != nil {
			return err
		}
	}
}

func (o rankOrder) run() (report rankReport) {
	buffer := make([]byte, sharedFileSize+1)
	for i := range o.Count {
		name := fmt.Sprintf("file.%d.%d", o.Owner, i)
		f := item{filepath.Join(o.Dir, name), bytes.Repeat([]byte(name), sharedFileSize/len(name)+1)[:sharedFileSize]}
		begin := time.Now()
		if err := o.do(f, buffer); err != nil {
			return rankReport{Failed: err.Error()}
		}
		report.Milliseconds = append(report.Milliseconds, time.Since(begin).Seconds()*1000)
	}
	return report
}

func (o rankOrder) do(f item, buffer []byte) error {
	switch o.Action {
	case "create":
		file, err := openFile(f.path, os.O_RDWR|os.O_CREATE)
		if err != nil {
			return err
		}
		_, err = file.Write(f.content)
		return errors.Join(err, file.Close())
	case "stat":
		info, err := os.Stat(f.path)
		if err == nil && info.Size() != sharedFileSize {
			return fmt.Errorf("%s has %d bytes of %d", f.path, info.Size(), sharedFileSize)
		}
		return err
	case "get":
		return readItem(f, buffer)
	}
	return os.Remove(f.path)
}

// rank is a process that serveRank runs in.
type rank struct {
	cmd     *exec.Cmd
	dir     string // the shared directory, on its mount
	orders  io.WriteCloser
	reports *json.Decoder
}

func startRank(ctx context.Context, dir string) (*rank, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	r := &rank{cmd: exec.CommandContext(ctx, self, "rank"), dir: dir}
	r.cmd.Stderr = os.Stderr
	if r.orders, err = r.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := r.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	r.reports = json.NewDecoder(out)
	return r, r.cmd.Start()
}

func (r *rank) end() {
	r.orders.Close()
	_ = r.cmd.Wait() // a phase has reported its failure
}

// shared is one trial of four processes on two mounts that work in one directory.
func (e *env) shared(ctx context.Context, part string, r *running) error {
	var mounts [2]system
	for i := range mounts {
		s, unmount, err := r.mount()
		if err != nil {
			return err
		}
		defer unmount()
		mounts[i] = s
	}
	e.warmUp(ctx, part, mounts[1], "create", e.small(sharedFileSize, 2)...)
	e.warmUp(ctx, part, mounts[0], "create", e.small(sharedFileSize, 2)...)
	return e.sharedOn(ctx, part, mounts)
}

func (e *env) sharedOn(ctx context.Context, part string, mounts [2]system) error {
	ctx, cancel := context.WithTimeout(ctx, workerLimit)
	defer cancel()
	if err := errors.Join(os.Mkdir(filepath.Join(mounts[0].dir, "shared"), 0o755), mounts[0].sync()); err != nil {
		return err
	}
	pids := slices.Concat(mounts[0].pids(), mounts[1].pids())
	var ranks []*rank
	for i := range sharedRanks {
		r, err := startRank(ctx, filepath.Join(mounts[i%2].dir, "shared"))
		if err != nil {
			return err
		}
		defer r.end()
		ranks, pids = append(ranks, r), append(pids, r.cmd.Process.Pid)
	}
	if _, err := runPhase(ranks, "stat", 0); err != nil { // they have started
		return err
	}
	all := system{name: mounts[0].name, label: mounts[0].label, pids: func() []int { return pids }}
	for _, phase := range sharedPhases {
		e.progressf("%s shared directory, %s", all.label, phase.label)
		before, begin := all.cpu(), time.Now()
		took, err := runPhase(ranks, phase.action, pick(e, 500, 25))
		err = errors.Join(err, mounts[0].sync(), mounts[1].sync())
		var results []result
		if err == nil {
			seconds, r := time.Since(begin).Seconds(), before.since(all, 0, len(took))
			r.setRate(took, seconds)
			results = append(results, r)
		}
		e.row(all, job{part: part, variant: "shared", names: map[string]string{phase.action: phase.label}},
			phase.action, results, err)
		if phase.action == "create" && !e.short {
			backoff.Sleep(ctx, afterCreates)
		}
	}
	return nil
}

// runPhase has each rank do an action on count files, and returns the milliseconds that each file has taken.
func runPhase(ranks []*rank, action string, count int) (took []float64, err error) {
	for i, r := range ranks {
		o := rankOrder{Action: action, Dir: r.dir, Owner: (i + 1) % len(ranks), Count: count}
		if action == "create" {
			o.Owner = i
		}
		if err := json.NewEncoder(r.orders).Encode(o); err != nil {
			return nil, fmt.Errorf("rank %d: %w", i, err)
		}
	}
	for i, r := range ranks {
		var report rankReport
		if err := r.reports.Decode(&report); err != nil {
			return nil, fmt.Errorf("rank %d: %w", i, err)
		}
		if report.Failed != "" {
			err = errors.Join(err, fmt.Errorf("rank %d: %s", i, report.Failed))
		}
		took = append(took, report.Milliseconds...)
	}
	return took, err
}
