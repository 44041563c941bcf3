package harness

import (
	"context"
	"fmt"
	"slices"
	"time"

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

func (r *run) startGateway(ctx context.Context) (workload.S3, error) {
	g, err := r.cluster.StartGateway(ctx)
	return workload.S3(g), err
}

// unregisterLimit is how long mounts have to end their registrations after the last program has ended. They do that
// after a second, and find forgotten ones by a heartbeat every 5 s.
const unregisterLimit = 30 * time.Second

// noRegistrations waits until no client is registered in any directory.
func (r *run) noRegistrations(ctx context.Context) error {
	for end := time.Now().Add(unregisterLimit); ; time.Sleep(time.Second) {
		left, err := r.clients[0].Registrations(ctx, 0, 0)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("%d are left %s after the last program has ended: %v", len(left), unregisterLimit, left)
		}
	}
}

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
