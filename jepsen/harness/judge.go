package harness

import (
	"fmt"
	"time"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/report"
)

// judge runs the checkers on the history, and checks that the run did enough to mean something.
func (r *run) judge() {
	begin := r.rec.Now()
	r.say("check")
	events := r.rec.Events()
	for _, w := range r.loads {
		some := history.Of(events, w.Name())
		for _, v := range w.Check(some, r.o.Out) {
			r.verdict(v)
		}
		r.rep.Loads = append(r.rep.Loads, report.Count(w.Name(), some))
	}
	r.countOverlaps(events)
	for _, v := range sufficient(r.o.Time, r.rep.Loads, r.rep.Faults, len(r.o.Nemeses) > 0) {
		r.verdict(v)
	}
	r.phase("check", begin)
	r.rep.Passed = check.Passed(r.rep.Verdicts)
}

// countOverlaps counts the operations that were under way during each fault, as what the fault has hit. Faults of the
// network and of disks are left out: they count the packets or calls that they hit themselves.
func (r *run) countOverlaps(events []history.Event) {
	for i := range r.rep.Faults {
		f := &r.rep.Faults[i]
		if f.Met > 0 || counts(f.Kind) {
			continue
		}
		for _, e := range events {
			if e.Operation() && e.Begin < f.End && e.End > f.Begin {
				f.Met++
			}
		}
	}
}

// counts reports whether faults of this kind count packets or calls themselves.
func counts(kind string) bool {
	for _, k := range nemesis.Kinds() {
		if k.Name == kind {
			return k.Counts()
		}
	}
	return false
}

// sufficient judges whether a run had enough faults and acknowledged operations. With few of them, to pass means
// nothing.
func sufficient(total time.Duration, loads []report.Load, faults []nemesis.Injected, wanted bool) []check.Verdict {
	var all []check.Verdict
	done := 0
	for _, f := range faults {
		if f.Reaction != "" {
			all = append(all, check.Verdict{Check: f.Kind, OK: true, Text: f.Reaction})
		}
		switch {
		case f.Err != "":
			all = append(all, check.Verdict{Check: "fault", Text: fmt.Sprintf("%s (%s): %s", f.Kind, f.What, f.Err)})
		case f.Met > 0:
			done++
		}
	}
	if wanted && done == 0 {
		text := fmt.Sprintf("nothing met any of %d faults", len(faults))
		all = append(all, check.Verdict{Check: "worth", Text: text})
	}
	if total >= longRun && wanted && done < leastFaults {
		all = append(all, check.Verdict{
			Check: "worth", Text: fmt.Sprintf("%d faults, a run needs %d to show anything", done, leastFaults),
		})
	}
	for _, l := range loads {
		if least := leastAcked(l.Name); mustBeBusy(l.Name, total) && l.OK < least {
			all = append(all, check.Verdict{
				Check: "worth", Text: fmt.Sprintf("%s: %d acknowledged operations, a run needs %d to show anything",
					l.Name, l.OK, least),
			})
		}
	}
	if len(all) == 0 {
		text := fmt.Sprintf("%d of %d faults were met by packets, calls or operations", done, len(faults))
		all = append(all, check.Verdict{Check: "faults", OK: true, Text: text})
	}
	return all
}
