package main

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/jepsen/report"
)

func totalCommand() *cobra.Command {
	return &cobra.Command{
		Use: "total DIR…", Short: "summarize the reports below folders", Args: cobra.MinimumNArgs(1),
		Long: `total reads every report.json below the folders, and prints tables: runs, operations by
workload, faults by kind. Failed runs are named.

Exit codes: 0 all passed, 1 one has failed, 2 it could not read them.`,
		RunE: func(cmd *cobra.Command, dirs []string) error {
			t := totals{loads: map[string]report.Load{}, faults: map[string]fault{}, versions: map[string]int{}}
			for _, dir := range dirs {
				if err := t.read(dir); err != nil {
					return err
				}
			}
			if t.runs == 0 {
				return fmt.Errorf("total: no report.json below %v", dirs)
			}
			t.print(cmd.OutOrStdout())
			if len(t.failed) > 0 {
				return errFailed
			}
			return nil
		},
	}
}

// totals are the sums of many reports.
type totals struct {
	runs      int
	faultTime time.Duration
	loads     map[string]report.Load
	faults    map[string]fault
	versions  map[string]int
	failed    []string
}

type fault struct {
	times int
	met   uint64
}

func (t *totals) read(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != "report.json" {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		var r report.Report
		if err := json.Unmarshal(b, &r); err != nil {
			return fmt.Errorf("total: %s: %w", path, err)
		}
		t.add(path, &r)
		return nil
	})
}

func (t *totals) add(path string, r *report.Report) {
	t.runs++
	t.faultTime += r.Time
	t.versions[r.Version]++
	if !r.Passed {
		t.failed = append(t.failed, path)
	}
	for _, l := range r.Loads {
		sum := t.loads[l.Name]
		t.loads[l.Name] = report.Load{OK: sum.OK + l.OK, Fail: sum.Fail + l.Fail, Unknown: sum.Unknown + l.Unknown}
	}
	for _, f := range r.Faults {
		sum := t.faults[f.Kind]
		t.faults[f.Kind] = fault{times: sum.times + 1, met: sum.met + f.Met}
	}
}

func (t *totals) print(out io.Writer) {
	faults, acked := 0, 0
	fmt.Fprintf(out, "| workload | acknowledged | refused | of unknown outcome |\n|---|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(t.loads)) {
		l := t.loads[name]
		acked += l.OK
		fmt.Fprintf(out, "| %s | %d | %d | %d |\n", name, l.OK, l.Fail, l.Unknown)
	}
	fmt.Fprintf(out, "\n| fault | times | packets, calls or operations that met it |\n|---|---|---|\n")
	for _, kind := range slices.Sorted(maps.Keys(t.faults)) {
		f := t.faults[kind]
		faults += f.times
		fmt.Fprintf(out, "| %s | %d | %d |\n", kind, f.times, f.met)
	}
	fmt.Fprintf(out, "\n%d runs, %s of fault injection, %d faults, %d acknowledged operations; versions: %s\n",
		t.runs, t.faultTime, faults, acked, slices.Sorted(maps.Keys(t.versions)))
	for _, f := range t.failed {
		fmt.Fprintln(out, "FAILED", f)
	}
	fmt.Fprintf(out, "%d passed, %d failed\n", t.runs-len(t.failed), len(t.failed))
}
