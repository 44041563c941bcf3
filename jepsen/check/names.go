package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"eggsfs/jepsen/history"
)

// Names are the names that the workload uses in each directory.
var Names = []string{"a", "b", "c", "d"}

// state is the model of a directory: for each of Names the token of what it leads to, or 0.
type state [4]uint64

func index(name string) int { return slices.Index(Names, name) }

// The events of the names workload:
//
//	create   Value is the token of the new file. OK: Flag tells that it replaced one, whose token is Other if known
//	excl     as create, and the name was free. A refusal says nothing of the state, as nobody sees reserved names
//	symlink  Value is the token, and the name was free. Exist: it was not. mkdir is the same
//	unlink   OK: the name existed. NotExist: it did not. rmdir is the same
//	rename   Name became To. NotExist: there was no Name. Flag: it must not replace; then Exist: there was a To
//	lookup   OK: Name led to Value, or did not exist when Value is 0
//	list     OK: List is the whole directory
//
// An event with Outcome Fail has the Kind of its error.

// step reports whether the model in state s allows this event, and returns the state after it.
func step(s state, e history.Event) (bool, state) {
	n, to := index(e.Name), index(e.To)
	if e.Outcome == history.Unknown {
		return true, applyUnknown(s, e, n, to)
	}
	if e.Outcome == history.Fail {
		return refused(s, e, n, to), s
	}
	switch e.Op {
	case "create":
		legal := e.Flag == (s[n] != 0) && (e.Other == 0 || e.Other == s[n])
		s[n] = e.Value
		return legal, s
	case "excl", "symlink", "mkdir":
		legal := s[n] == 0
		s[n] = e.Value
		return legal, s
	case "unlink", "rmdir":
		legal := s[n] != 0
		s[n] = 0
		return legal, s
	case "rename":
		legal := s[n] != 0 && (!e.Flag || s[to] == 0)
		s[to], s[n] = s[n], 0
		return legal, s
	case "lookup":
		return s[n] == e.Value, s
	case "list":
		for i, name := range Names {
			if s[i] != e.List[name] {
				return false, s
			}
		}
		return true, s
	}
	return false, s
}

// applyUnknown returns the state after an operation of unknown outcome, at the moment when it takes effect. That may
// be after all others, which is the same as never.
func applyUnknown(s state, e history.Event, n, to int) state {
	switch e.Op {
	case "create":
		s[n] = e.Value
	case "excl", "symlink", "mkdir":
		if s[n] == 0 {
			s[n] = e.Value
		}
	case "unlink", "rmdir":
		s[n] = 0
	case "rename":
		if s[n] != 0 && (!e.Flag || s[to] == 0) {
			s[to], s[n] = s[n], 0
		}
	}
	return s
}

// refused reports whether the model allows this refusal in state s.
func refused(s state, e history.Event, n, to int) bool {
	switch {
	case e.Kind == "does not exist" && e.Op != "create":
		return s[n] == 0
	case e.Kind == "exists already" && (e.Op == "symlink" || e.Op == "mkdir"):
		return s[n] != 0
	case e.Kind == "exists already" && e.Op == "rename":
		return s[to] != 0
	}
	return true
}

var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(s, _, output any) (bool, any) {
		legal, next := step(s.(state), output.(history.Event))
		return legal, next
	},
	Equal:             func(a, b any) bool { return a.(state) == b.(state) },
	DescribeOperation: func(_, output any) string { return describe(output.(history.Event)) },
	DescribeState:     func(s any) string { return fmt.Sprint(s.(state)) },
}

func describe(e history.Event) string {
	s := e.Op + " " + e.Name
	if e.To != "" {
		s += " " + e.To
	}
	return fmt.Sprintf("%s %d %v: %s %s", s, e.Value, e.List, e.Outcome, e.Kind)
}

// Linearizable checks that the operations on each directory are linearizable. Key is an event's directory. budget is
// the time for one directory; a check that takes longer has not passed. Linearizable writes a picture of each fault
// into the directory dir, unless that is empty.
func Linearizable(check string, events []history.Event, budget time.Duration, dir string) []Verdict {
	parts := map[string][]history.Event{}
	for _, e := range events {
		if e.Op != "final" && (e.Outcome != history.Unknown || e.Op != "lookup" && e.Op != "list") {
			parts[e.Key] = append(parts[e.Key], e)
		}
	}
	var faults []Verdict
	for _, key := range slices.Sorted(maps.Keys(parts)) {
		part := slices.DeleteFunc(parts[key], func(e history.Event) bool { return reserved(e, parts[key]) })
		switch porcupine.CheckOperationsTimeout(model, operations(part, math.MaxInt64), budget) {
		case porcupine.Illegal:
			faults = append(faults, illegal(check, key, part, budget, dir))
		case porcupine.Unknown:
			faults = append(faults, bad(check, nil, "directory %s: not decided within %s: %d operations, %d of "+
				"unknown outcome", key, budget, len(part), len(part)-known(part)))
		}
		if len(faults) == 3 { // one is enough to fail, and a few help to understand
			break
		}
	}
	if len(faults) > 0 {
		return faults
	}
	return []Verdict{good(check, "%d operations in %d directories are linearizable, %d of unknown outcome",
		len(events), len(parts), len(events)-known(events))}
}

func known(events []history.Event) int {
	n := 0
	for _, e := range events {
		if e.Outcome != history.Unknown {
			n++
		}
	}
	return n
}

// operations returns the history as it was known at the time until: the outcome of what had not ended is unknown.
func operations(events []history.Event, until int64) []porcupine.Operation {
	var ops []porcupine.Operation
	for _, e := range events {
		if e.Begin > until {
			continue
		}
		if e.Outcome == history.Fail && refusalSaysNothing(e) {
			continue
		}
		if e.End > until {
			if e.Op == "lookup" || e.Op == "list" {
				continue
			}
			e.Outcome = history.Unknown
		}
		op := porcupine.Operation{ClientId: e.Process, Input: e.Op, Output: e, Call: e.Begin, Return: e.End}
		if e.Outcome == history.Unknown {
			op.Return = math.MaxInt64
		}
		ops = append(ops, op)
	}
	return ops
}

// reserved reports whether an operation may have been refused since another client was just creating its name
// exclusively. Such a name is taken, but nobody sees it yet. So the refusal says nothing of the state.
func reserved(e history.Event, part []history.Event) bool {
	name := e.Name
	switch e.Op {
	case "rename":
		name = e.To
	case "symlink", "mkdir":
	default:
		return false
	}
	return e.Outcome == history.Fail && e.Kind == "exists already" &&
		slices.ContainsFunc(part, func(x history.Event) bool {
			return x.Op == "excl" && x.Name == name && x.Begin < e.End && (x.End > e.Begin || x.Outcome != history.OK)
		})
}

func refusalSaysNothing(e history.Event) bool {
	return e.Kind != "does not exist" && e.Kind != "exists already"
}

// illegal makes the verdict on a history that is not linearizable, with its shortest prefix that is not.
func illegal(check, key string, events []history.Event, budget time.Duration, dir string) Verdict {
	events = slices.Clone(events)
	slices.SortFunc(events, func(a, b history.Event) int { return cmp.Compare(a.End, b.End) })
	low, high := 0, len(events)-1
	for low < high {
		mid := (low + high) / 2
		if porcupine.CheckOperationsTimeout(model, operations(events, events[mid].End), budget) == porcupine.Illegal {
			high = mid
		} else {
			low = mid + 1
		}
	}
	part := operations(events, events[high].End)
	var excerpt []history.Event
	for _, op := range part {
		excerpt = append(excerpt, op.Output.(history.Event))
	}
	v := bad(check, excerpt, "directory %s is not linearizable: no order of the first %d operations explains the "+
		"last answer", key, len(part))
	if dir != "" {
		v.Visual = "not-linearizable-" + filepath.Base(key) + ".html"
		_, info := porcupine.CheckOperationsVerbose(model, part, budget)
		if err := porcupine.VisualizePath(model, info, filepath.Join(dir, v.Visual)); err != nil {
			v.Visual = ""
		}
	}
	return v
}
