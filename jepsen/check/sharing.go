package check

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"eggsfs/jepsen/history"
)

// VisibleWithin is how soon tail -f on another mount must print a line. The writer publishes every 5 s, tail polls
// every second, and the rest is for a busy machine.
const VisibleWithin = 15 * time.Second

// staleQuota is how long a mount may be unaware of what others have used of a quota. Its cache lasts a second, and the
// rest is for a busy machine.
const staleQuota = int64(3 * time.Second)

// Kept checks that files keep the lines that were added to them, in any order. Key is the file. Events:
//
//	add    the one line in Lines was added. Flag, if it failed: it was written, and only close(2) failed
//	read   the Lines of the file. Damage: what else is wrong with it
//	final  as read, after all faults and operations
//
// A read has each line that was acknowledged before it began, once. It has no line that was refused or never added.
// All final reads are equal.
func Kept(check string, events []history.Event) Verdict { return kept(check, events, false) }

// Serial is Kept for a file whose updates exclude each other, so that each read is also a prefix of the final one.
func Serial(check string, events []history.Event) Verdict { return kept(check, events, true) }

func byKey(events []history.Event) map[string][]history.Event {
	files := map[string][]history.Event{}
	for _, e := range events {
		files[e.Key] = append(files[e.Key], e)
	}
	return files
}

func kept(check string, events []history.Event, ordered bool) Verdict {
	files := byKey(withOp(events, "add", "read", "final"))
	lines, reads := 0, 0
	for _, key := range slices.Sorted(maps.Keys(files)) {
		adds, finals := withOp(files[key], "add"), withOp(files[key], "final")
		if len(finals) == 0 {
			return bad(check, nil, "%s was not read at the end", key)
		}
		final := finals[0]
		for _, r := range withOp(files[key], "read", "final") {
			if r.Outcome != history.OK {
				if r.Op == "final" {
					return bad(check, []history.Event{r}, "%s can't be read at the end: %s", key, r.Err)
				}
				continue
			}
			why, with := wrongLines(r, adds)
			switch {
			case why != "":
			case r.Op == "final" && !slices.Equal(r.Lines, final.Lines):
				why, with = "differs between mounts at the end", []history.Event{final}
			case ordered && final.Outcome == history.OK && !isPrefix(r.Lines, final.Lines):
				why, with = "had a state that is not a prefix of the final one", []history.Event{final}
			}
			if why != "" {
				return bad(check, append(with, r), "%s %s", key, why)
			}
			reads++
		}
		lines += len(final.Lines)
	}
	return good(check, "%d lines are in %d files, and %d reads were right", lines, len(files), reads)
}

// wrongLines returns what is wrong with the lines of a read, and the events that show it.
func wrongLines(r history.Event, adds []history.Event) (string, []history.Event) {
	if r.Damage != "" {
		return "is damaged: " + r.Damage, nil
	}
	count := map[uint64]int{}
	for _, line := range r.Lines {
		count[line]++
	}
	for _, a := range adds {
		line, why := a.Lines[0], ""
		switch n := count[line]; {
		case n > 1:
			why = "has line %d twice"
		case n == 1 && a.Outcome == history.Fail && !a.Flag:
			why = "has line %d, which was refused"
		case n == 1 && a.Begin > r.End:
			why = "had line %d before it was written"
		case n == 0 && a.Outcome == history.OK && a.End < r.Begin:
			why = "lacks line %d, which was acknowledged"
		}
		if why != "" {
			return fmt.Sprintf(why, line), []history.Event{a}
		}
		delete(count, line)
	}
	for line := range count {
		return fmt.Sprintf("has line %d, which nobody has added to it", line), nil
	}
	return "", nil
}

// Exclusive checks that a lock has one holder at a time. An event "hold" lies between the acquisition of the lock and
// its release; Value is when the program asked for it. Two may overlap only if the mount of one of them has ended or
// was evicted since it asked.
func Exclusive(check string, events []history.Event) Verdict {
	check += ": one holder"
	f, holds := faultsOf(events), withOp(events, "hold")
	lost := 0
	for i, a := range holds {
		for _, b := range holds[:i] {
			if a.Begin >= b.End || b.Begin >= a.End {
				continue
			}
			both := max(a.Begin, b.Begin)
			lapsed := func(h history.Event) bool {
				return f.ended(h.Other, int64(h.Value), both) || f.evicted(h.Other, int64(h.Value), both)
			}
			if !lapsed(a) && !lapsed(b) {
				return bad(check, append(f.all, b, a), "mounts %d and %d held the lock at once", b.Other, a.Other)
			}
			lost++
		}
	}
	return good(check, "%d holders; %d overlapped one whose mount had ended or was evicted", len(holds), lost)
}

// Followed checks what tail -f prints of files that a job writes on another mount. Key is the file. Events:
//
//	add     the job wrote the one line in Lines, and kept the file open
//	follow  the Lines that tail has printed since it started, which was at Value
//	final   as follow, after all faults, when tail has had VisibleWithin to print the job's last line
//
// tail prints a prefix of the job's lines. It includes each line that is older than VisibleWithin, unless a fault has
// hit the nodes or one of the two mounts in that time.
func Followed(check string, events []history.Event) Verdict {
	f, files := faultsOf(events), byKey(withOp(events, "add", "follow", "final"))
	if len(withOp(events, "final")) == 0 {
		return bad(check, nil, "no job was followed at the end")
	}
	printed := 0
	for _, key := range slices.Sorted(maps.Keys(files)) {
		adds, most := withOp(files[key], "add"), 0
		var written []uint64
		for _, a := range adds {
			written = append(written, a.Lines...)
		}
		for _, r := range withOp(files[key], "follow", "final") {
			if r.Outcome != history.OK {
				continue
			}
			if r.Damage != "" || !isPrefix(r.Lines, written) {
				return bad(check, append(adds, r), "tail -f of %s printed %v %s, which the job did not write", key,
					r.Lines, r.Damage)
			}
			if most = max(most, len(r.Lines)); len(r.Lines) == len(adds) {
				continue
			}
			next, since := adds[len(r.Lines)], r.Begin-int64(VisibleWithin)
			calm := !f.disturbed(next.Other, since, r.End) && !f.disturbed(r.Other, since, r.End)
			if next.Outcome == history.OK && (r.Op == "final" || calm && max(next.End, int64(r.Value)) < since) {
				return bad(check, []history.Event{next, r}, "tail -f of %s has not printed line %d after %s", key,
					next.Lines[0], VisibleWithin)
			}
		}
		printed += most
	}
	return good(check, "tail -f printed %d lines of %d jobs, in order and in time", printed, len(files))
}

// releaseTime is how long a mount may take to keep a refused change. It does so at the RELEASE that follows close(2).
const releaseTime = time.Second

// Quota checks the lines that close(2) refused, whose error a shell does not see. The events are those of Kept, and
// "unfinished" with the Lines of all unfinished versions of a file. Each such line is in the file or in one of those,
// unless its mount was killed at once. And write(2) must refuse it instead, unless another mount has just used the
// directory's quota, or a fault has kept the mount from learning that.
func Quota(check string, events []history.Event) Verdict {
	check += ": refusals"
	f, adds, saved := faultsOf(events), withOp(events, "add"), byKey(withOp(events, "final", "unfinished"))
	early, late := 0, 0
	for _, a := range adds {
		if a.Outcome != history.Fail {
			continue
		}
		if !a.Flag {
			early++
			continue
		}
		late++
		line := a.Lines[0]
		kept := slices.ContainsFunc(saved[a.Key], func(e history.Event) bool { return slices.Contains(e.Lines, line) })
		if !kept && !f.ended(a.Other, a.Begin, a.End+int64(releaseTime)) {
			return bad(check, []history.Event{a}, "line %d of %s is lost, though write(2) accepted it", line, a.Key)
		}
		raced := slices.ContainsFunc(adds, func(b history.Event) bool {
			return b.Other != a.Other && b.Outcome != history.Fail && path.Dir(b.Key) == path.Dir(a.Key) &&
				b.Begin < a.End && a.Begin < b.End+staleQuota
		})
		if !raced && !f.disturbed(a.Other, a.Begin, a.End) {
			return bad(check, []history.Event{a}, "write(2) accepted line %d of %s, though the quota was long used up",
				line, a.Key)
		}
	}
	return good(check, "%d by write(2); %d by close(2), whose lines are kept", early, late)
}

// Removed checks directories that were removed beside the jobs that write into them. Key is the directory. The events
// are those of Kept, which checks the results, and "rmdir". A job's open(2) is refused only after an rmdir(2) of its
// directory that may have succeeded. A job that has opened its file keeps its directory, unless its mount has ended or
// was evicted.
func Removed(check string, events []history.Event) Verdict {
	check += ": directories"
	f, dirs := faultsOf(events), byKey(withOp(events, "rmdir"))
	for _, a := range withOp(events, "add") {
		tried := false
		for _, r := range dirs[a.Key] {
			tried = tried || explains(r, a)
			lapsed := f.ended(a.Other, a.Begin, a.End) || f.evicted(a.Other, a.Begin, a.End) ||
				f.behind[a.Other] && f.disturbed(a.Other, a.Begin, a.End)
			if r.Outcome == history.OK && (a.Outcome == history.OK || a.Outcome == history.Unknown && !lapsed) {
				return bad(check, []history.Event{a, r}, "%s was removed, though a job had opened a file in it", a.Key)
			}
		}
		if a.Outcome == history.Fail && !tried {
			return bad(check, []history.Event{a}, "%s was missing, though nobody had removed it", a.Key)
		}
	}
	tries := withOp(events, "rmdir")
	return good(check, "%d of %d calls of rmdir(2) succeeded, none beside a writer", history.Acknowledged(tries),
		len(tries))
}

// explains reports whether the removal of a directory can have made a job's open(2) fail. A directory is marked as
// removed before it loses its name, and in between the errno is ESTALE. After that it must be ENOENT.
func explains(removal, job history.Event) bool {
	finished := removal.Outcome == history.OK && removal.End < job.Begin
	return removal.Outcome != history.Fail && removal.Begin < job.End && (job.Kind != "ESTALE" || !finished)
}

// Pruned checks jobs that write into a directory while an S3 client deletes the only object there, after which the
// gateway removes the directory if it is empty. Key is the directory. The events are those of Kept, which checks the
// results, and:
//
//	put     the object was put, before the job began
//	delete  the object was deleted. Flag: the job had its file open all that time
//
// A job's open(2) is refused only beside a delete. Its other errors are judged as by Errors; an evicted writer may get
// each error that says that its directory is gone. An S3 request fails only during a fault.
func Pruned(check string, events []history.Event) Verdict {
	if v := Errors(check, withOp(events, "init", "fault", "add", "final"), "ENOENT", "ESTALE", "EIO"); !v.OK {
		return v
	}
	check += ": directories"
	f, deletes, beside := faultsOf(events), byKey(withOp(events, "delete")), 0
	for _, r := range withOp(events, "put", "delete") {
		excuses := func(fault history.Event) bool { return during(fault, r.Begin, r.End) }
		if r.Outcome != history.OK && !slices.ContainsFunc(f.all, excuses) {
			return bad(check, []history.Event{r}, "an S3 %s failed without a fault: %s", r.Op, r.Err)
		}
	}
	adds := withOp(events, "add")
	for _, a := range adds {
		tried := false
		for _, d := range deletes[a.Key] {
			tried = tried || !d.Flag && explains(d, a)
			if d.Flag && d.Outcome == history.OK && a.Outcome == history.OK {
				beside++
			}
		}
		if a.Outcome == history.Fail && !tried {
			return bad(check, []history.Event{a}, "%s was missing, though it had an object", a.Key)
		}
	}
	if beside == 0 {
		return bad(check, nil, "no job has succeeded after a delete beside its open file")
	}
	return good(check, "%d of %d jobs succeeded, %d after a delete beside their open file", history.Acknowledged(adds),
		len(adds), beside)
}
