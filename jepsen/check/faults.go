package check

import (
	"cmp"
	"slices"
	"time"

	"eggsfs/jepsen/history"
)

// The histories of the sharing workloads say what happened to the mounts. Other is the mount of an event, from 1. These
// are the names of the events with the Op "fault".
const (
	Ended  = "ended"  // the mount's daemon did not run
	Silent = "silent" // the mount was paused or cut off
	Outage = "outage" // a fault of the nodes; Other is 0
)

// WriteBehind is the name of an event with the Op "init": the mount has write-behind.
const WriteBehind = "write-behind"

const (
	// evictAfter is the shortest fault in which a mount can be evicted: that takes 30 s of silence, and its last
	// heartbeat may be 5 s older than the fault.
	evictAfter = int64(25 * time.Second)
	// aftermath is how long a fault's effects may outlast it: a mount reconnects, and programs find that their open
	// files are unusable.
	aftermath = int64(10 * time.Second)
)

// faults is what a history says about the faults of its run.
type faults struct {
	all       []history.Event
	evictions []history.Event // the times at which a mount may have been evicted
	behind    map[uint64]bool // by mount
}

func faultsOf(events []history.Event) *faults {
	f := &faults{all: withOp(events, "fault"), behind: map[uint64]bool{}}
	for _, e := range withOp(events, "init") {
		f.behind[e.Other] = e.Name == WriteBehind
	}
	slices.SortFunc(f.all, func(a, b history.Event) int { return cmp.Compare(a.Begin, b.Begin) })
	last := map[uint64]history.Event{} // by mount
	for _, e := range f.all {
		if e.Name != Silent {
			continue
		}
		begin := e.Begin
		if before, ok := last[e.Other]; ok && e.Begin < before.End+aftermath { // it may not have reconnected
			e.Begin = before.Begin
		}
		last[e.Other] = e
		if e.Begin = max(begin, e.Begin+evictAfter); e.Begin < e.End {
			e.End = fencedUntil(e, events)
			f.evictions = append(f.evictions, e)
		}
	}
	return f
}

// fencedUntil returns when the last operation that an eviction has interrupted ended. The fence lasts until the locked
// files are closed, and SQLite retries for 10 s first.
func fencedUntil(eviction history.Event, events []history.Event) int64 {
	end := eviction.End
	for _, e := range events {
		if e.Other == eviction.Other && e.Outcome == history.Unknown && e.Begin < eviction.End {
			end = max(end, e.End)
		}
	}
	return end
}

func withOp(events []history.Event, ops ...string) []history.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e history.Event) bool { return !slices.Contains(ops, e.Op) })
}

func during(fault history.Event, begin, end int64) bool {
	return fault.Begin < end && begin < fault.End+aftermath
}

// ended reports whether the mount's daemon ended between the two times.
func (f *faults) ended(mount uint64, begin, end int64) bool {
	return slices.ContainsFunc(f.all, func(e history.Event) bool {
		return e.Name == Ended && e.Other == mount && during(e, begin, end)
	})
}

// evicted reports whether the mount may have been evicted between the two times.
func (f *faults) evicted(mount uint64, begin, end int64) bool {
	return slices.ContainsFunc(f.evictions, func(e history.Event) bool {
		return e.Other == mount && during(e, begin, end)
	})
}

// disturbed reports whether any fault hit the mount or the nodes between the two times.
func (f *faults) disturbed(mount uint64, begin, end int64) bool {
	return slices.ContainsFunc(f.all, func(e history.Event) bool {
		return (e.Other == mount || e.Name == Outage) && during(e, begin, end)
	})
}

// Errors checks that programs wait through faults. An operation of unknown outcome has got an error that its workload
// does not expect; Kind is the errno. That is allowed only
//
//   - if its mount ended,
//   - if its mount was silent for long enough to be evicted, and the errno is one of evicted, or
//   - if its mount has write-behind and could not reach a shard, and the errno is EIO.
func Errors(check string, events []history.Event, evicted ...string) Verdict {
	check += ": errors"
	f := faultsOf(events)
	var ended, evictions, behind int
	for _, e := range events {
		switch {
		case e.Outcome != history.Unknown:
		case f.ended(e.Other, e.Begin, e.End):
			ended++
		case f.evicted(e.Other, e.Begin, e.End) && slices.Contains(evicted, e.Kind):
			evictions++
		case f.behind[e.Other] && f.disturbed(e.Other, e.Begin, e.End) && e.Kind == "EIO":
			behind++
		default:
			return bad(check, append(f.all, e), "%s on mount %d failed, and no fault allows that: %s", e.Op, e.Other,
				e.Err)
		}
	}
	return good(check, "%d on mounts that ended, %d on evicted mounts, %d of write-behind", ended, evictions, behind)
}
