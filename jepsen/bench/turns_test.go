package main

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// TestRegression: a fifth more CPU is reported, and the same CPU is not, though the machine's speed changes from round
// to round and some trials are disturbed. Only a suspicion costs further rounds.
func TestRegression(t *testing.T) {
	machine := []float64{1, 2, 1.5, 3, 1}
	usual := []float64{1.04, 0.97, 1.6, 0.7, 0.96, 1, 1.02, 0.95, 1.3, 0.99, 1.01}
	unlucky := slices.Concat([]float64{1.15, 1.2}, usual[2:])
	for _, c := range []struct {
		name      string
		factor    float64
		noise     []float64
		regressed bool
		trials    int
	}{
		{"the same build", 1, usual, false, 5},
		{"the same build, three of whose first five trials are disturbed", 1, unlucky, false, 11},
		{"a fifth less", 0.8, usual, false, 5},
		{"a fifth more", 1.2, usual, true, 11},
	} {
		e := &env{build: build{"new", &Report{}}, baseline: &build{"old", &Report{}}}
		s := system{name: "mount", dir: "mnt", daemon: 7}
		rounds := map[string]int{}
		e.takeTurns(t.Context(), "p", defaultTrials, e.withBaseline("mount", func() error {
			round := rounds[e.programs]
			rounds[e.programs]++
			cpu := machine[round%len(machine)]
			if e.programs == "new" {
				cpu *= c.factor * c.noise[round]
			}
			e.row(s, job{part: "p", variant: "1k.16"}, "create", []result{{Rate: 100, CPU: cpu}}, nil)
			return nil
		}))
		e.rep.merge(e.baseline.rep)
		e.rep.evaluate(targets)
		row := e.rep.find("mount.1k.16.create:client")
		if row.Regressed != c.regressed || (row.Verdict == "met") == c.regressed || len(row.Values) != c.trials {
			t.Errorf("%s: %+v", c.name, row)
		}
	}
}

// TestTurns: the order changes with each round. A baseline that fails is not tried again, and the report says so.
func TestTurns(t *testing.T) {
	e := &env{build: build{"new", &Report{}}, baseline: &build{"old", &Report{}}}
	var order []string
	e.takeTurns(t.Context(), "p", 4, e.withBaseline("mount", func() error {
		order = append(order, e.programs)
		if len(order) == 6 {
			return errors.New("no space")
		}
		return nil
	}))
	if want := []string{"new", "old", "old", "new", "new", "old", "new"}; !slices.Equal(order, want) {
		t.Errorf("the turns were %v, want %v", order, want)
	}
	e.rep.merge(e.baseline.rep)
	if rows := e.rep.Rows; len(rows) != 1 || rows[0].What != "baseline, mount" || rows[0].Failed != "no space" {
		t.Errorf("the report has %+v, want the baseline's failure", rows)
	}
}

// TestWrongBaseline: a mistake is reported before anything is measured.
func TestWrongBaseline(t *testing.T) {
	empty := t.TempDir()
	t.Chdir("../..")
	for name, want := range map[string]string{
		empty: "eggs: no such file", "0.55": "no folder; find release 0.55", "0.8": "talks only to release 0.",
	} {
		if err := new(env).chooseBaseline(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--baseline %s: %v, want %q", name, err, want)
		}
	}
}
