package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"eggsfs/jepsen/history"
)

// lingers is how long a mount may keep trying to publish a change after close(2) has failed.
const lingers = 30 * time.Second

// Changes checks changeable files. Key is the file, and Other the mount that was used, from 1, or 0 for the library. A
// file is either an append-only log, or is modified in place by one client at a time. Events:
//
//	append  Lines were appended, each by a write(2), and then published
//	change  the file got this Sum and Size. Flag: it failed half-way, and nothing is known of the file from then on
//	step    the file had this Sum and Size during the change that begins next, and may have been published like that
//	read    the Lines of a log, or the Sum and Size of another file. Damage: bytes that nobody has written
//	final   as read, after all faults and operations
//
// An acknowledged line appears exactly once, intact, from then on; one of unknown outcome at most once. The lines of a
// process keep their order. Published versions of a log are prefixes of the last one. Every other file is exactly the
// last acknowledged version, one that is being published, or one of unknown outcome.
//
// A mount shows its own programs their unpublished appends, and meanwhile no newer version from another mount. If such
// a version is published first, the unpublished lines move behind it, even while they are being read. So these reads
// are not checked.
func Changes(check string, events []history.Event) []Verdict {
	files := map[string][]history.Event{}
	for _, e := range events {
		files[e.Key] = append(files[e.Key], e)
	}
	lines, versions, reads := 0, 0, 0
	for _, key := range slices.Sorted(maps.Keys(files)) {
		f := changed{events: files[key]}
		f.sort()
		judge := f.place
		if len(f.appends) > 0 {
			judge = f.log
		}
		if len(f.appends)+len(f.changes) == 0 {
			continue // nobody could open it
		}
		for _, r := range f.reads {
			if why, with := judge(r); why != "" {
				return []Verdict{bad(check, append(with, r), "file %s %s", key, why)}
			}
		}
		if f.final == nil {
			return []Verdict{bad(check, nil, "file %s was not looked at in the end", key)}
		}
		lines, versions, reads = lines+len(f.final.Lines), versions+len(f.changes), reads+len(f.reads)
	}
	return []Verdict{good(check, "%d lines are in logs, once and in order; %d changes in place left whole files; "+
		"%d reads were right", lines, versions, reads)}
}

// changed is the history of one file.
type changed struct {
	events  []history.Event
	appends []history.Event
	lines   map[uint64]history.Event // the event that appended each
	changes []history.Event
	reads   []history.Event // the reads to check
	final   *history.Event  // the first final read
	seen    []int64         // of each change, when another mount or the library had read it
}

func (f *changed) sort() {
	f.lines = map[uint64]history.Event{}
	for _, e := range f.events {
		switch e.Op {
		case "append":
			f.appends = append(f.appends, e)
			for _, id := range e.Lines {
				f.lines[id] = e
			}
		case "change", "step":
			f.changes = append(f.changes, e)
		case "read", "final":
			absent := e.Outcome == history.Fail && e.Kind == "does not exist"
			if e.Outcome == history.OK || absent || e.Op == "final" {
				f.reads = append(f.reads, e)
			}
			if e.Op == "final" && f.final == nil {
				f.final = &e
			}
		}
	}
	f.reads = slices.DeleteFunc(f.reads, f.busy)
	for _, c := range f.changes {
		at := int64(math.MaxInt64)
		if c.Outcome == history.OK {
			at = c.End
		}
		// If c repeats earlier content, an earlier read of that content does not show that c was published.
		repeats := c.Size == 0 || slices.ContainsFunc(f.changes, func(v history.Event) bool {
			return v.Begin < c.Begin && v.Sum == c.Sum && v.Size == c.Size
		})
		for _, r := range f.reads {
			earlier := repeats && r.Begin < c.Begin
			if !earlier && r.Outcome == history.OK && r.Sum == c.Sum && r.Size == c.Size && r.Other != c.Other {
				at = min(at, r.End)
			}
		}
		f.seen = append(f.seen, at)
	}
}

// unreadable describes the failure of a read that must succeed.
func unreadable(r history.Event) string {
	if r.Outcome == history.OK || r.Kind == "does not exist" {
		return ""
	}
	return "cannot be read when all is healed: " + r.Err
}

// log checks a read of a log. It returns the violation and the events that show it.
func (f *changed) log(r history.Event) (string, []history.Event) {
	if why := unreadable(r); why != "" {
		return why, nil
	}
	if r.Damage != "" {
		return "has bytes that nobody has written: " + r.Damage, nil
	}
	last := map[uint64]uint64{} // by process
	there := map[uint64]bool{}
	for _, id := range r.Lines {
		a, ok := f.lines[id]
		switch {
		case !ok:
			return fmt.Sprintf("has line %d, which nobody has written to it", id), nil
		case a.Begin > r.End:
			return fmt.Sprintf("had line %d before it was written", id), []history.Event{a}
		case there[id]:
			return fmt.Sprintf("has line %d twice", id), []history.Event{a}
		case last[id>>32] > id:
			return fmt.Sprintf("has line %d after line %d, which was written later", id, last[id>>32]),
				[]history.Event{a, f.lines[last[id>>32]]}
		}
		there[id], last[id>>32] = true, id
	}
	for _, a := range f.appends {
		if a.Outcome != history.OK || a.End > r.Begin {
			continue
		}
		for _, id := range a.Lines {
			if !there[id] {
				return fmt.Sprintf("lacks line %d, which was acknowledged", id), []history.Event{a}
			}
		}
	}
	if end := f.final; end != nil && !isPrefix(r.Lines, end.Lines) {
		return "had a published version that is not the beginning of the last one", []history.Event{*end}
	}
	if r.Op == "final" && len(r.Lines) != len(f.final.Lines) {
		return "is not the same everywhere in the end", []history.Event{*f.final}
	}
	return "", nil
}

func isPrefix(a, b []uint64) bool { return len(a) <= len(b) && slices.Equal(a, b[:len(a)]) }

// busy reports whether the mount of the read r may have had an unpublished change at the time.
func (f *changed) busy(r history.Event) bool {
	return r.Other != 0 && slices.ContainsFunc(f.appends, func(a history.Event) bool {
		end := a.End
		if a.Outcome != history.OK {
			end += int64(lingers)
		}
		return a.Other == r.Other && a.Begin < r.End && end > r.Begin
	})
}

// place checks a read of a file that is modified in place. It returns the violation and the events that show it.
func (f *changed) place(r history.Event) (string, []history.Event) {
	if why := unreadable(r); why != "" {
		return why, nil
	}
	if slices.ContainsFunc(f.changes, func(c history.Event) bool { return c.Flag && c.Begin < r.End }) {
		return "", nil
	}
	if r.Op == "final" && (r.Sum != f.final.Sum || r.Size != f.final.Size) {
		return "is not the same everywhere in the end", []history.Event{*f.final}
	}
	created := history.Event{Outcome: history.OK} // the file was empty, or not there
	why, with := "has bytes that nobody has written", []history.Event(nil)
	for _, v := range append([]history.Event{created}, f.changes...) {
		if v.Sum != r.Sum || v.Size != r.Size {
			continue
		}
		if v.Begin > r.End {
			why, with = "had a version before it was written", []history.Event{v}
			continue
		}
		newer := -1
		for i, c := range f.changes {
			completes := v.Op == "step" && c.Op == "change" && c.Begin >= v.Begin
			if (c.Begin > v.End || completes) && f.seen[i] < r.Begin {
				newer = i
			}
		}
		if newer < 0 || v.Outcome != history.OK && v.Op != "step" {
			return "", nil
		}
		why, with = "has an old version", []history.Event{v, f.changes[newer]}
	}
	return why, with
}
