package harness

import (
	"slices"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/workload"
)

// onlySharing reports whether all workloads are sharing workloads. Those must work with a mount's default settings.
func (r *run) onlySharing() bool {
	return !slices.ContainsFunc(r.o.Workloads, func(name string) bool { return !workload.Shares(name) })
}

func (r *run) writesBehind(mount int) bool { return r.o.WriteBehind || r.o.OneBehind && mount == 0 }

// faultEvents describes faults to the checkers, by their effect on the mounts.
func faultEvents(faults []nemesis.Injected) []history.Event {
	var events []history.Event
	for _, f := range faults {
		if f.Begin == f.End { // it was left out
			continue
		}
		effect := check.Silent
		switch {
		case f.Mount == 0:
			effect = check.Outage
		case f.Kind == "kill-mount" || f.Kind == "remount":
			effect = check.Ended
		}
		events = append(events, history.Event{
			Op: "fault", Key: f.Kind, Name: effect, Other: uint64(f.Mount), Begin: f.Begin, End: f.End,
			Outcome: history.OK,
		})
	}
	return events
}
