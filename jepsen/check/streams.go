package check

import (
	"slices"
	"time"

	"eggsfs/jepsen/history"
)

// ProgressLimit is the time from the start of a fault in which each stream must transfer a whole file. The slowest link
// needs about 50 s for the files that are under way and the next ones.
const ProgressLimit = 90 * time.Second

// Streams checks that limited links make work slower, and nothing else. It has the events of Files, and:
//
//	init    Process is a stream, which Key describes
//	layout  file Name had Value spans right after its write; Damage describes those without full redundancy
//	fault   links were limited
func Streams(check string, events []history.Event) []Verdict {
	return append(Files(check, events), noFailure(check+": calls", events), progresses(check+": progress", events),
		fullRedundancy(check+": redundancy", events))
}

func noFailure(check string, events []history.Event) Verdict {
	failed := slices.DeleteFunc(slices.Clone(events), func(e history.Event) bool { return e.Outcome == history.OK })
	if len(failed) > 0 {
		first := failed[0]
		return bad(check, failed, "%d failed, first the %s of %s: %s", len(failed), first.Op, first.Name, first.Err)
	}
	return good(check, "none failed")
}

// Stalled returns the init events of the streams that have not transferred a whole file between the two times.
func Stalled(events []history.Event, begin, end int64) []history.Event {
	done := map[int]bool{}
	for _, e := range withOp(events, "read", "write") {
		if e.Outcome == history.OK && e.Begin >= begin && e.End <= end {
			done[e.Process] = true
		}
	}
	return slices.DeleteFunc(withOp(events, "init"), func(e history.Event) bool { return done[e.Process] })
}

func progresses(check string, events []history.Event) Verdict {
	streams, faults := withOp(events, "init"), withOp(events, "fault")
	if len(streams) == 0 {
		return bad(check, nil, "no stream has started")
	}
	for _, f := range faults {
		end := min(f.End, f.Begin+int64(ProgressLimit))
		if stalled := Stalled(events, f.Begin, end); len(stalled) > 0 {
			return bad(check, append(stalled, f), "%d streams transferred no whole file in %s of %s, among them %s",
				len(stalled), time.Duration(end-f.Begin).Round(time.Second), f.Key, stalled[0].Key)
		}
	}
	return good(check, "each of %d streams transferred a whole file in each of %d faults", len(streams), len(faults))
}

func fullRedundancy(check string, events []history.Event) Verdict {
	spans, total := map[string]uint64{}, uint64(0)
	var weak []history.Event
	for _, e := range withOp(events, "layout") {
		spans[e.Name] = e.Value
		total += e.Value
		if e.Damage != "" {
			weak = append(weak, e)
		}
	}
	if len(weak) > 0 {
		return bad(check, weak, "%d files were written with too little, first %s: %s", len(weak),
			weak[0].Name, weak[0].Damage)
	}
	for _, w := range withOp(events, "write") {
		if w.Outcome == history.OK && spans[w.Name] == 0 {
			return bad(check, []history.Event{w}, "no span of file %s was inspected", w.Name)
		}
	}
	return good(check, "%d spans were written with the layout of their policy", total)
}
