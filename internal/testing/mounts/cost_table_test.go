package mounts

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

var update = flag.Bool("update", false, "rewrite the tables of TestBudget")

// costs are those of one operation, in the order of costColumns. Those that are NaN or left out are not checked.
type costs []float64

var costColumns = [...]string{"ms", "entries", "recalls", "queries", "keys"}

// costMargin is the least tolerance, for counts that a single background request changes by much.
const costMargin = 0.25

// costTable is a golden file with a row for each operation.
type costTable struct {
	errs []error
	path string
	want string
	got  strings.Builder
}

func openCostTable(name string) *costTable {
	c := &costTable{path: filepath.Join("testdata", "budget", name+".txt")}
	want, _ := os.ReadFile(c.path) // check reports each missing row
	c.want = string(want)
	fmt.Fprintf(&c.got, "%48s", "")
	for _, column := range costColumns {
		fmt.Fprintf(&c.got, "%9s", column)
	}
	return c
}

// check fails if a cost has changed in either direction by more than a fraction.
func (c *costTable) check(operation string, tolerance float64, got costs) {
	label := fmt.Sprintf("\n%-48s", operation)
	c.got.WriteString(label)
	_, rest, _ := strings.Cut(c.want, label)
	row := strings.NewReader(rest)
	for i, cost := range got {
		if math.IsNaN(cost) {
			fmt.Fprintf(&c.got, "%9s", "")
			continue
		}
		fmt.Fprintf(&c.got, "%9.2f", cost)
		var want float64
		_, err := fmt.Fscan(row, &want)
		if !*update && (err != nil || math.Abs(cost-want) > max(tolerance*want, costMargin)) {
			c.errs = append(c.errs, fmt.Errorf("%s: %.2f %s, but %s has %.2f; see make golden",
				operation, cost, costColumns[i], c.path, want))
		}
	}
}

func (c *costTable) close() error {
	if *update {
		return os.WriteFile(c.path, []byte(c.got.String()+"\n"), 0o644)
	}
	return errors.Join(c.errs...)
}
