package check

import (
	"maps"
	"slices"

	"eggsfs/jepsen/history"
)

// Files checks that each file is whole or does not exist. Events:
//
//	write   file Name was written; Sum and Size are of its content
//	read    OK: file Name has this Sum and Size; Fail with "does not exist": there is no such name
//	unlink  file Name was removed; nobody reads it afterwards
//	final   as read, after all faults and operations
//
// A file exists from the moment its write was acknowledged. It never exists if its write failed. After a write of
// unknown outcome it is whole or does not exist. Nobody sees a file before its write began. No name is written twice.
func Files(check string, events []history.Event) []Verdict {
	writes := map[string]history.Event{}
	for _, e := range events {
		if e.Op == "write" {
			writes[e.Name] = e
		}
	}
	final := map[string]bool{}
	for _, e := range events {
		if e.Op == "unlink" {
			final[e.Name] = true
		}
	}
	reads := 0
	for _, e := range events {
		if e.Op != "read" && e.Op != "final" {
			continue
		}
		w, written := writes[e.Name]
		pair := []history.Event{w, e}
		if e.Op == "final" && e.Outcome != history.Unknown {
			final[e.Name] = true
		}
		switch {
		case e.Outcome == history.Unknown:
		case e.Outcome == history.Fail && e.Kind == "does not exist":
			if written && w.Outcome == history.OK && w.End < e.Begin {
				return []Verdict{bad(check, pair, "file %s was acknowledged and is gone", e.Name)}
			}
		case e.Outcome == history.Fail:
			if e.Op == "final" {
				return []Verdict{bad(check, pair, "file %s cannot be read when all is healed: %s", e.Name, e.Err)}
			}
		case !written:
			return []Verdict{bad(check, pair[1:], "file %s is there and nobody wrote it", e.Name)}
		case e.End < w.Begin:
			return []Verdict{bad(check, pair, "file %s was seen before it was written", e.Name)}
		case w.Outcome == history.Fail:
			return []Verdict{bad(check, pair, "file %s is there, though its write failed for sure", e.Name)}
		case e.Size != w.Size || e.Sum != w.Sum:
			return []Verdict{bad(check, pair, "file %s has other bytes than were written", e.Name)}
		default:
			reads++
		}
	}
	acked := 0
	for name, w := range writes {
		if w.Outcome != history.OK {
			continue
		}
		acked++
		if !final[name] {
			return []Verdict{bad(check, []history.Event{w}, "file %s was not looked at in the end", name)}
		}
	}
	return []Verdict{good(check, "%d acknowledged files are there and whole, %d of %d writes are of unknown "+
		"outcome, %d reads were right", acked, len(writes)-known(slices.Collect(maps.Values(writes))),
		len(writes), reads)}
}
