package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"eggsfs/eggs"
	"eggsfs/jepsen/history"
)

// LeastSnapshots is how many snapshots a run must have read both before and after the final collection.
const LeastSnapshots = 5

// Snapshots checks that each named snapshot shows one instant of its creation for as long as it is listed. Writers
// add numbered lines, each writer one at a time. Events:
//
//	add      the writer Key added Lines[0]. With Flag it did not make that durable, so its results are only counted
//	make     the snapshot Name was created
//	remove   it was removed
//	read     it was copied. Sum is of the names and contents, and Value of the attributes, or 0 if those were not read
//	content  the first copy has these Lines of the writer Key. Damage is what the writer's program finds wrong with it
//	final    read, after the final collection
//	list     List has the names of the snapshots that are listed in the end
func Snapshots(check string, events []history.Event) []Verdict {
	h := snapshotsOf(check, events)
	for _, name := range slices.Sorted(maps.Keys(h.all)) {
		for _, judge := range []func(*snapshot) *Verdict{h.listing, h.reads, h.instant} {
			if v := judge(h.all[name]); v != nil {
				return []Verdict{*v}
			}
		}
	}
	all := []Verdict{h.sufficient()}
	for _, key := range slices.Sorted(maps.Keys(h.adds)) {
		if h.adds[key][0].Flag {
			all = append(all, h.count(key, faultsOf(events)))
		}
	}
	return all
}

// snapshotHistory is a history, indexed by writer and by snapshot.
type snapshotHistory struct {
	check string
	adds  map[string][]history.Event
	all   map[string]*snapshot
}

type snapshot struct {
	name           string
	made           history.Event
	removes, reads []history.Event
	contents       map[string]history.Event // by writer
	listed         bool
}

func snapshotsOf(check string, events []history.Event) *snapshotHistory {
	h := &snapshotHistory{check: check, adds: map[string][]history.Event{}, all: map[string]*snapshot{}}
	named := func(name string) *snapshot {
		if h.all[name] == nil {
			h.all[name] = &snapshot{name: name, contents: map[string]history.Event{}}
		}
		return h.all[name]
	}
	for _, e := range events {
		switch e.Op {
		case "add":
			h.adds[e.Key] = append(h.adds[e.Key], e)
		case "make":
			named(e.Name).made = e
		case "remove":
			named(e.Name).removes = append(named(e.Name).removes, e)
		case "read", "final":
			named(e.Name).reads = append(named(e.Name).reads, e)
		case "content":
			named(e.Name).contents[e.Key] = e
		case "list":
			for name := range e.List {
				named(name).listed = true
			}
		}
	}
	return h
}

func (h *snapshotHistory) fail(s *snapshot, excerpt []history.Event, format string, a ...any) *Verdict {
	v := bad(h.check, append([]history.Event{s.made}, excerpt...), "snapshot %s %s", s.name, fmt.Sprintf(format, a...))
	return &v
}

// mayBeRemoved reports whether a removal that may have had an effect began before t.
func (s *snapshot) mayBeRemoved(t int64) bool {
	began := func(e history.Event) bool { return e.Outcome != history.Fail && e.Begin < t }
	return slices.ContainsFunc(s.removes, began)
}

func succeeded(e history.Event) bool { return e.Outcome == history.OK }

// listing checks that the final list agrees with the answers to make and remove.
func (h *snapshotHistory) listing(s *snapshot) *Verdict {
	switch {
	case s.listed && !succeeded(s.made) && s.made.Outcome != history.Unknown:
		return h.fail(s, nil, "is listed, though its creation has failed")
	case s.listed && slices.ContainsFunc(s.removes, succeeded):
		return h.fail(s, s.removes, "is listed after its removal")
	case !s.listed && succeeded(s.made) && !s.mayBeRemoved(math.MaxInt64):
		return h.fail(s, s.removes, "is not listed, though it was not removed")
	}
	return nil
}

// reads checks that all copies are equal, and that nothing is missing before a removal.
func (h *snapshotHistory) reads(s *snapshot) *Verdict {
	lost := []string{eggs.NotExist.String(), eggs.Corrupt.String(), eggs.Stale.String()}
	var first history.Event
	final := map[uint64]bool{} // by mount; 0: the library
	for _, e := range s.reads {
		if e.Op == "final" {
			final[e.Other] = final[e.Other] || succeeded(e)
		}
		switch {
		case !succeeded(e) && slices.Contains(lost, e.Kind) && !s.mayBeRemoved(e.End):
			return h.fail(s, []history.Event{e}, "has lost data: %s", e.Err)
		case !succeeded(e):
		case !succeeded(first):
			first = e
		case e.Sum != first.Sum:
			return h.fail(s, []history.Event{first, e}, "has changed its names or contents")
		case e.Value != 0 && e.Value != first.Value:
			return h.fail(s, []history.Event{first, e}, "has changed its attributes")
		}
	}
	if s.listed && (len(final) == 0 || slices.Contains(slices.Collect(maps.Values(final)), false)) {
		return h.fail(s, s.reads, "could not be read in the end")
	}
	return nil
}

// instant checks that there is a time during make at which all writers had exactly the lines that the snapshot has.
func (h *snapshotHistory) instant(s *snapshot) *Verdict {
	if !s.listed && len(s.contents) == 0 {
		return nil
	}
	var newest, oldest history.Event // of the adds that it has, and of the acknowledged ones that it lacks
	for _, key := range slices.Sorted(maps.Keys(h.adds)) {
		content, ok := s.contents[key]
		if !ok {
			return h.fail(s, nil, "was not checked for %s", key)
		}
		if h.adds[key][0].Flag {
			continue
		}
		has, lacks, damage := h.compare(content)
		if damage != "" {
			return h.fail(s, []history.Event{content}, "has a damaged %s: %s", key, damage)
		}
		if has.Begin > newest.Begin {
			newest = has
		}
		if succeeded(lacks) && (!succeeded(oldest) || lacks.End < oldest.End) {
			oldest = lacks
		}
	}
	switch {
	case succeeded(oldest) && oldest.End < s.made.Begin:
		return h.fail(s, []history.Event{oldest}, "lacks a change of %s that was acknowledged before", oldest.Key)
	case succeeded(s.made) && newest.Begin > s.made.End:
		return h.fail(s, []history.Event{newest}, "has a change of %s that began after it", newest.Key)
	case succeeded(oldest) && oldest.End < newest.Begin:
		return h.fail(s, []history.Event{oldest, newest}, "is not a prefix: it has a change of %s, but lacks an "+
			"earlier one of %s", newest.Key, oldest.Key)
	}
	return nil
}

// compare returns the last add that a content has, and the first acknowledged one that it lacks, if there are such.
func (h *snapshotHistory) compare(content history.Event) (has, lacks history.Event, damage string) {
	left := content.Lines
	for _, add := range h.adds[content.Key] {
		if len(left) > 0 && left[0] == add.Lines[0] && add.Outcome != history.Fail {
			has, left = add, left[1:]
		} else if succeeded(add) && !succeeded(lacks) {
			lacks = add
		}
	}
	if len(left) > 0 {
		damage = fmt.Sprintf("line %d was refused, was never written, or is out of order", left[0])
	}
	return has, lacks, cmp.Or(content.Damage, damage)
}

// sufficient fails unless enough snapshots were checked, one was removed, and every writer has changed its data between
// two of them.
func (h *snapshotHistory) sufficient() Verdict {
	var copied, kept, removed int
	sizes := map[string]map[int]bool{}
	for key := range h.adds {
		sizes[key] = map[int]bool{}
	}
	for _, s := range h.all {
		for key := range h.adds {
			if content, ok := s.contents[key]; ok {
				sizes[key][len(content.Lines)] = true
			}
		}
		if len(s.contents) > 0 {
			copied++
		}
		if s.listed {
			kept++
		} else if s.mayBeRemoved(math.MaxInt64) {
			removed++
		}
	}
	if kept < LeastSnapshots || removed == 0 || len(h.adds) == 0 {
		return bad("worth", nil, "%s: %d were kept and %d removed, with %d writers; a run needs %d, 1 and 1", h.check,
			kept, removed, len(h.adds), LeastSnapshots)
	}
	for _, key := range slices.Sorted(maps.Keys(sizes)) {
		if len(sizes[key]) < 2 && !h.adds[key][0].Flag {
			return bad("worth", nil, "%s: %s is the same in all of them", h.check, key)
		}
	}
	return good(h.check, "%d copies show one instant of their creation; %d were removed, and %d are unchanged after "+
		"gc --now", copied, removed, kept)
}

// count reports on a writer that does not make its changes durable. It leaves out the snapshots after its mount has
// ended, since the live data may be damaged from then on.
func (h *snapshotHistory) count(key string, f *faults) Verdict {
	var all, incomplete, damaged int
	example := ""
	for _, name := range slices.Sorted(maps.Keys(h.all)) {
		s := h.all[name]
		content, ok := s.contents[key]
		if !ok || f.ended(h.adds[key][0].Other, 0, s.made.End) {
			continue
		}
		all++
		if _, lacks, damage := h.compare(content); damage != "" {
			damaged, example = damaged+1, cmp.Or(example, fmt.Sprintf(", such as %s: %q", name, damage))
		} else if succeeded(lacks) && lacks.End < s.made.Begin {
			incomplete++
		}
	}
	return good(h.check+": "+key, "not promised: of %d snapshots, %d lack acknowledged changes and %d are damaged%s",
		all, incomplete, damaged, example)
}
