// Package report writes the report of a run: report.json for programs and report.html for people.
package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
)

// Report is one run.
type Report struct {
	Passed   bool               `json:"passed"`
	Seed     uint64             `json:"seed"`
	Nodes    int                `json:"nodes"`
	Time     time.Duration      `json:"time_ns"`
	Started  time.Time          `json:"started"`
	Version  string             `json:"version"`
	Command  string             `json:"command"`
	Nemeses  []string           `json:"nemeses"`
	Schedule []nemesis.Step     `json:"schedule"`
	Phases   []Phase            `json:"phases"`
	Loads    []Load             `json:"workloads"`
	Faults   []nemesis.Injected `json:"faults"`
	Verdicts []check.Verdict    `json:"verdicts"`
	Existing *Existing          `json:"existing_cluster,omitempty"`
}

// Existing describes a run on a cluster that the harness has not started. Its Faults are the observed outages.
type Existing struct {
	Addresses []string `json:"addresses"`
	Dir       string   `json:"directory"`
	Kept      bool     `json:"kept"`                  // the directory is still there
	Space     int64    `json:"space_bytes,omitempty"` // the bound on the content of its files
	Mounts    int      `json:"mounts"`

	Acknowledged int64  `json:"acknowledged_files"`
	Bytes        int64  `json:"acknowledged_bytes"`
	Verified     int64  `json:"verified_files"` // acknowledged and intact
	Blocks       int64  `json:"verified_blocks"`
	Losses       []Loss `json:"losses"`
	Disks        []Disk `json:"disks"`
}

// The states of a disk.
const (
	Passed    = "passed"
	Failed    = "failed" // it has lost or corrupted blocks
	NotTested = "not tested"
)

// Disk is what a run shows about a disk.
type Disk struct {
	ID     string `json:"id"`
	Node   string `json:"node"` // address
	Path   string `json:"path"`
	Class  string `json:"class"`
	State  string `json:"state"`
	Blocks int64  `json:"verified_blocks"`
	// Evidence is how many of Blocks the disk acknowledged shortly before a cut of its node.
	Evidence int64 `json:"verified_blocks_before_cut"`
}

// Untested counts the disks that were not tested.
func (e *Existing) Untested() (n int) {
	for _, d := range e.Disks {
		if d.State == NotTested {
			n++
		}
	}
	return n
}

// The states of a verified file.
const (
	Intact     = "intact"
	Damaged    = "damaged" // readable by its parity
	Lost       = "lost"
	Unverified = "unverified" // the cluster has not answered
)

// Loss is a file that is not intact.
type Loss struct {
	Path    string    `json:"path"`
	State   string    `json:"state"`
	Written time.Time `json:"written"`
	Cause   string    `json:"cause"`
	Disks   []string  `json:"disks,omitempty"` // that have lost or corrupted its blocks
}

func (l Loss) String() string {
	text := fmt.Sprintf("%s is %s: %s", l.Path, l.State, l.Cause)
	if len(l.Disks) > 0 {
		text += ", on " + strings.Join(l.Disks, ", ")
	}
	return text
}

// Phase is a part of the run, in ns of its clock.
type Phase struct {
	Name  string `json:"name"`
	Begin int64  `json:"begin"`
	End   int64  `json:"end"`
}

// Load sums up a workload. Times are those of acknowledged operations.
type Load struct {
	Name    string `json:"name"`
	OK      int    `json:"acknowledged"`
	Fail    int    `json:"failed"`
	Unknown int    `json:"unknown"`
	// Expected are those of Fail that are ordinary answers, such as "does not exist".
	Expected int           `json:"expected"`
	P50      time.Duration `json:"p50_ns"`
	P99      time.Duration `json:"p99_ns"`
	Worst    time.Duration `json:"worst_ns"`
	Gap      time.Duration `json:"longest_gap_ns"` // between two acknowledgements
}

// Count sums up the events of a workload.
func Count(name string, events []history.Event) Load {
	l := Load{Name: name}
	var took []int64
	var ends []int64
	for _, e := range events {
		if !e.Operation() {
			continue
		}
		switch e.Outcome {
		case history.OK:
			l.OK++
			took = append(took, e.End-e.Begin)
			ends = append(ends, e.End)
		case history.Fail:
			l.Fail++
			if e.Expected() {
				l.Expected++
			}
		default:
			l.Unknown++
		}
	}
	slices.Sort(took)
	slices.Sort(ends)
	if n := len(took); n > 0 {
		l.P50, l.P99, l.Worst = time.Duration(took[n/2]), time.Duration(took[n*99/100]), time.Duration(took[n-1])
	}
	for i := 1; i < len(ends); i++ {
		l.Gap = max(l.Gap, time.Duration(ends[i]-ends[i-1]))
	}
	return l
}

// Failures are the verdicts that are not good.
func (r *Report) Failures() []check.Verdict {
	var some []check.Verdict
	for _, v := range r.Verdicts {
		if !v.OK {
			some = append(some, v)
		}
	}
	return some
}

// Write writes both files into directory dir.
func (r *Report) Write(dir string, events []history.Event) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "report.json"), append(b, '\n'), 0o644); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(dir, "report.html"))
	if err != nil {
		return err
	}
	err = r.html(f, events)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}
