package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"eggsfs/jepsen/releases"
)

// build is the programs of one version of EggsFS, and what was measured with them.
type build struct {
	programs string // their folder
	rep      *Report
}

// chooseBaseline finds the build that this one is compared with. name is a folder of programs, a release, or "none".
func (e *env) chooseBaseline(ctx context.Context, name string) error {
	if name == "none" {
		return nil
	}
	programs, err := e.programsOf(ctx, name)
	if err != nil {
		return fmt.Errorf("--baseline %s: %w", name, err)
	}
	e.baseline = &build{programs: programs, rep: &Report{}}
	e.rep.describe("baseline", version(programs)+", in "+programs)
	return nil
}

func (e *env) programsOf(ctx context.Context, name string) (string, error) {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		for _, program := range []string{"eggs", "eggsnode", "eggsfuse"} {
			if _, err := os.Stat(filepath.Join(name, program)); err != nil {
				return "", err
			}
		}
		return filepath.Abs(name)
	}
	r, err := releases.Find(".", name)
	if err != nil {
		return "", fmt.Errorf("it is no folder; %w", err)
	}
	last, err := releases.Find(".", "last")
	if err != nil {
		return "", err
	}
	if r.Protocol < last.Protocol { // some parts use this build's library
		return "", fmt.Errorf("this build talks only to release %s and later", last.Number)
	}
	source, err := os.MkdirTemp(e.dir, "release")
	if err != nil {
		return "", err
	}
	e.progressf("building release %s", r.Number)
	return r.Build(ctx, ".", source)
}

// turn is one trial of a part on one system.
type turn struct {
	label string
	build build
	run   func() error

	paired bool // it is one of the two that withBaseline returns
	failed bool // and is not repeated
}

// withBaseline returns a turn of this build, and the same for the baseline if there is one.
func (e *env) withBaseline(label string, run func() error) []turn {
	if e.baseline == nil {
		return []turn{{label: label, build: e.build, run: run}}
	}
	return []turn{
		{label: label, build: e.build, run: run, paired: true},
		{label: label, build: *e.baseline, run: run, paired: true},
	}
}

// confirmRounds are added to a part that shows a regression. Among a hundred rows, noise moves the median of five
// trials beyond the tolerance too often. An even number keeps an odd number of trials odd.
const confirmRounds = 6

// takeTurns runs the turns one at a time, in some rounds. The speed of a machine drifts, so what is compared runs close
// together. With fewer rounds than the default, the user wants a quick result, and no regression is confirmed.
func (e *env) takeTurns(ctx context.Context, title string, rounds int, turns []turn) {
	for round := range rounds {
		e.round(ctx, title, round, turns)
	}
	if rounds < defaultTrials || !e.regressed(title) {
		return
	}
	e.progressf("%s: %d more trials, to confirm a regression", title, confirmRounds)
	turns = slices.DeleteFunc(turns, func(t turn) bool { return !t.paired })
	for round := range confirmRounds {
		e.round(ctx, title, rounds+round, turns)
	}
}

// round runs each turn once, backwards in every other round. A turn that fails becomes a row.
func (e *env) round(ctx context.Context, title string, round int, turns []turn) {
	own := e.build
	defer func() { e.build = own }()
	order := slices.All(turns)
	if round%2 == 1 {
		order = slices.Backward(turns)
	}
	for i, t := range order {
		if t.failed || ctx.Err() != nil {
			continue
		}
		e.build = t.build
		e.progressf("trial %d: %s, with %s", round+1, t.label, e.programs)
		if err := t.run(); err != nil && ctx.Err() == nil {
			turns[i].failed = true
			e.rep.fail(title, t.label, "", err)
		}
	}
}

// regressed reports whether the trials so far miss a target of a part against the baseline.
func (e *env) regressed(title string) bool {
	if e.baseline == nil {
		return false
	}
	e.rep.compareWith(e.baseline.rep)
	e.rep.evaluate(targets)
	return slices.ContainsFunc(e.rep.Rows, func(row *Row) bool { return row.Part == title && row.Regressed })
}

// againstBaseline measures a part that has no systems, if it was asked for. f is one trial.
func (e *env) againstBaseline(
	ctx context.Context, name, title string, trials int, f func(context.Context, string) error,
) {
	if e.wants(name) {
		e.takeTurns(ctx, title, trials, e.withBaseline(name, func() error {
			syscall.Sync() // what the turn before has written is not this one's load
			return f(ctx, title)
		}))
	}
}

// compareWith gives each row the baseline's values of the same measurement.
func (r *Report) compareWith(baseline *Report) {
	for _, row := range r.Rows {
		if old := baseline.find(row.Key); old != nil {
			row.Baseline = old.Values
		}
	}
}

// merge is compareWith for the end of a run. It also adds the baseline's notes and failures.
func (r *Report) merge(baseline *Report) {
	r.compareWith(baseline)
	r.Machine = append(r.Machine, baseline.Machine...)
	for _, old := range baseline.Rows {
		if old.Failed != "" {
			r.add(Row{Part: old.Part, What: "baseline, " + old.What, Failed: old.Failed})
		}
	}
}

// pairedRatio is the median of the ratios of trials that ran one after the other. Unlike the ratio of two medians, it
// does not change when the machine is slower during some rounds. It is 0 if there is no such ratio.
func pairedRatio(values, baseline []float64) float64 {
	var ratios []float64
	for i := range min(len(values), len(baseline)) {
		if baseline[i] > 0 {
			ratios = append(ratios, values[i]/baseline[i])
		}
	}
	return median(ratios)
}
