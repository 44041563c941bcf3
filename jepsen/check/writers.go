package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"eggsfs/jepsen/history"
)

// resumeTime is how long after a pause without eviction a mount may still be dropping recalled pages.
const resumeTime = int64(2 * time.Second)

// Slots checks changeable files that several mounts read and write in place without locks. Key is the file, and Process
// the descriptor, which is open for reading and writing. Events:
//
//	add          the one record in Lines was written into Size slots, from slot Value on
//	sync, close  the descriptor's earlier writes are durable
//	read         Lines has slot<<32|record for each record of which a slot has bytes; record 0 is a hole, or beyond
//	             the end. Damage: bytes that nobody has written there
//	final        as read, of all slots, after all faults and operations
//
// A read never has bytes of a write that ended before another write of the slot began, if that one ended before the
// read began. There are two exceptions. A killed or evicted mount may lose the writes that were neither synced nor read
// by another mount. And a mount may read stale pages around its own pause or kill.
func Slots(check string, events []history.Event) Verdict {
	f, files := faultsOf(events), byKey(withOp(events, "add", "sync", "close", "read", "final"))
	reads, unsynced := 0, 0
	for _, key := range slices.Sorted(maps.Keys(files)) {
		if why, with := wrongFinals(files[key]); why != "" {
			return bad(check, with, "%s %s", key, why)
		}
		writes := slotWritesOf(files[key], f)
		for _, r := range okWithOp(files[key], "read", "final") {
			if why, with := writes.wrongRead(r, f); why != "" {
				return bad(check, append(with, r), "%s on mount %d %s", key, r.Other, why)
			}
			reads++
			if writes.showsUnsynced(r) {
				unsynced++
			}
		}
	}
	return good(check, "%d writes; %d reads were right, %d of them of another mount's write before its sync",
		len(okWithOp(events, "add")), reads, unsynced)
}

func okWithOp(events []history.Event, ops ...string) []history.Event {
	return slices.DeleteFunc(withOp(events, ops...), func(e history.Event) bool { return e.Outcome != history.OK })
}

// wrongFinals returns why the final reads of a written file do not agree, and the events that show it.
func wrongFinals(events []history.Event) (string, []history.Event) {
	finals := withOp(events, "final")
	if len(finals) == 0 && len(withOp(events, "add")) > 0 {
		return "was not read at the end", nil
	}
	for _, r := range finals {
		if r.Outcome != history.OK {
			return "can't be read at the end: " + r.Err, finals
		}
		if !slices.Equal(r.Lines, finals[0].Lines) {
			return "differs between mounts at the end", finals
		}
	}
	return "", nil
}

// slotWrite is the part of a write in one slot. Its times are math.MaxInt64 for never.
type slotWrite struct {
	history.Event
	synced int64
	seen   int64 // when another mount had read all of it
	atRisk int64 // when a fault began in which its mount may have lost it
}

// slotWrites has the writes of a file by slot.
type slotWrites map[uint64][]*slotWrite

func splitSlot(line uint64) (slot, record uint64) { return line >> 32, line & math.MaxUint32 }

func slotWritesOf(events []history.Event, f *faults) slotWrites {
	all, syncs := slotWrites{}, okWithOp(events, "sync", "close")
	for _, e := range withOp(events, "add") {
		w := slotWrite{Event: e, synced: math.MaxInt64, seen: math.MaxInt64, atRisk: f.nextLoss(e)}
		for _, s := range syncs {
			if s.Process == e.Process && s.Begin >= e.End {
				w.synced = min(w.synced, s.End)
			}
		}
		for i := range uint64(e.Size) {
			all[e.Value+i] = append(all[e.Value+i], new(w))
		}
	}
	for _, r := range okWithOp(events, "read") {
		for _, line := range r.Lines {
			isMixed := slices.ContainsFunc(r.Lines, func(l uint64) bool { return l != line && l>>32 == line>>32 })
			if w := all.find(line); w != nil && w.Other != r.Other && !isMixed {
				w.seen = min(w.seen, r.End)
			}
		}
	}
	return all
}

// find returns the write that a line of a read shows, or nil.
func (all slotWrites) find(line uint64) *slotWrite {
	slot, record := splitSlot(line)
	for _, w := range all[slot] {
		if w.Lines[0] == record {
			return w
		}
	}
	return nil
}

func (all slotWrites) showsUnsynced(r history.Event) bool {
	return slices.ContainsFunc(r.Lines, func(line uint64) bool {
		w := all.find(line)
		return w != nil && w.Other != r.Other && w.synced > r.End
	})
}

// wrongRead returns what is wrong with a read, and the events that show it.
func (all slotWrites) wrongRead(r history.Event, f *faults) (string, []history.Event) {
	if r.Damage != "" {
		return "is damaged: " + r.Damage, nil
	}
	mayBeStale := r.Op == "read" && f.mayReadStale(r)
	for _, line := range r.Lines {
		slot, record := splitSlot(line)
		written, with := int64(math.MinInt64), []history.Event(nil)
		if record != 0 {
			shown := all.find(line)
			if shown == nil || shown.Begin > r.End {
				return fmt.Sprintf("has record %d in slot %d, where nobody had written it", record, slot), nil
			}
			written, with = shown.End, []history.Event{shown.Event}
		}
		for _, w := range all[slot] {
			isDurable := min(w.synced, w.seen) < r.Begin
			isVisible := w.Outcome == history.OK && w.End < r.Begin && r.End < w.atRisk
			if !mayBeStale && written < w.Begin && (isDurable || isVisible) {
				return fmt.Sprintf("has record %d in slot %d, which record %d had overwritten (durable: %t)", record,
					slot, w.Lines[0], isDurable), append(with, w.Event)
			}
		}
	}
	return "", nil
}

// nextLoss returns the begin of the first kill or eviction that may discard a write while it is unpublished.
func (f *faults) nextLoss(w history.Event) int64 {
	at := int64(math.MaxInt64)
	for _, e := range f.all {
		if e.Name == Ended && e.Other == w.Other && w.Begin < e.End {
			at = min(at, e.Begin)
		}
	}
	for _, e := range f.evictions {
		if e.Other == w.Other && w.Begin < e.End+aftermath {
			at = min(at, e.Begin)
		}
	}
	return at
}

// mayReadStale reports whether a read is close to a fault of its own mount.
func (f *faults) mayReadStale(r history.Event) bool {
	return f.evicted(r.Other, r.Begin, r.End) || slices.ContainsFunc(f.all, func(e history.Event) bool {
		return e.Other == r.Other && e.Begin < r.End && r.Begin < e.End+resumeTime
	})
}

// Replaced checks one write-once file that several mounts replace at once. Events:
//
//	add    the file was opened with O_TRUNC, and the first half of the one record in Lines was written
//	close  the rest of that record was written, and the file was closed
//	read   Lines has the file's record, or none if there is no file. Damage: it is not one whole record
//	final  as read, after all faults and operations
//
// A record appears whole, and not before its close. After a close, no record appears that was begun before its own.
func Replaced(check string, events []history.Event) Verdict {
	if why, with := wrongFinals(events); why != "" {
		return bad(check, with, "the file %s", why)
	}
	adds, closes := byLine(withOp(events, "add")), byLine(withOp(events, "close"))
	finished, reads := okWithOp(events, "close"), okWithOp(events, "read", "final")
	for _, r := range reads {
		if r.Damage != "" {
			return bad(check, []history.Event{r}, "the file is damaged: %s", r.Damage)
		}
		begun, with := int64(math.MinInt64), []history.Event(nil)
		for _, record := range r.Lines {
			c, ok := closes[record]
			if !ok || c.Begin > r.End {
				return bad(check, []history.Event{r}, "the file has record %d before its close", record)
			}
			begun, with = adds[record].End, []history.Event{adds[record], c}
		}
		for _, c := range finished {
			if later := adds[c.Lines[0]]; begun < later.Begin && c.End < r.Begin {
				return bad(check, append(with, later, c, r), "the file has %v, which record %d had replaced", r.Lines,
					c.Lines[0])
			}
		}
	}
	return good(check, "%d replacements; %d reads were whole and current", len(finished), len(reads))
}

func byLine(events []history.Event) map[uint64]history.Event {
	all := map[uint64]history.Event{}
	for _, e := range events {
		all[e.Lines[0]] = e
	}
	return all
}
