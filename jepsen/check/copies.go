package check

import (
	"slices"

	"eggsfs/jepsen/history"
)

// Copies checks that files which share spans have their content, whatever happens to their sources. The operations on a
// file never overlap. Events:
//
//	create  file Name was written; Sum and Size are of its content. It is not used again if that failed
//	change  the same for a file that exists. If that failed, it may have either content
//	unlink  it is not used again
//	read    Sum and Size are of what was read. final is the same, and must succeed in the end
func Copies(check string, events []history.Event) []Verdict {
	contents, final := map[string][]history.Event{}, map[string]bool{}
	counts := map[string]int{}
	for _, e := range events {
		ok := e.Outcome == history.OK
		if ok {
			counts[e.Op]++
		}
		same := func(w history.Event) bool { return w.Size == e.Size && w.Sum == e.Sum }
		switch may := contents[e.Name]; {
		case e.Op == "unlink":
			delete(contents, e.Name)
		case (e.Op == "create" || e.Op == "change") && ok:
			contents[e.Name] = []history.Event{e}
		case e.Op == "change":
			contents[e.Name] = append(may, e)
		case e.Op == "create":
		case ok && !slices.ContainsFunc(may, same):
			return []Verdict{bad(check, append(may, e), "file %s has other bytes than were written", e.Name)}
		case e.Kind == "does not exist":
			return []Verdict{bad(check, append(may, e), "file %s, or a file whose spans it shares, is gone", e.Name)}
		case ok && e.Op == "final":
			final[e.Name] = true
		}
	}
	for name, may := range contents {
		if !final[name] {
			return []Verdict{bad(check, may, "file %s could not be read in the end", name)}
		}
	}
	return []Verdict{good(check, "%d files and copies, %d changes and %d deletions: never a wrong byte",
		counts["create"], counts["change"], counts["unlink"])}
}
