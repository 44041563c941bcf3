package check

import (
	"strings"
	"testing"
	"time"

	"eggsfs/jepsen/history"
)

// on returns a successful operation of a mount on the file d/f. Times are in seconds.
func on(mount uint64, op string, begin, end int64, lines ...uint64) history.Event {
	const s = int64(time.Second)
	e := history.Event{
		Op: op, Key: "d/f", Other: mount, Begin: begin * s, End: end * s, Lines: lines, Outcome: history.OK,
	}
	if op == "hold" {
		e.Value = uint64(e.Begin)
	}
	return e
}

func faultOf(mount uint64, name string, begin, end int64) history.Event {
	e := on(mount, "fault", begin, end)
	e.Name = name
	return e
}

func declined(e history.Event) history.Event { e.Outcome = history.Fail; return e }

func withErrno(kind string, e history.Event) history.Event {
	e.Outcome, e.Kind = history.Unknown, kind
	return e
}

// sharingCase is a history, and a part of its verdict's text; why is empty if the history is valid.
type sharingCase struct {
	name, why string
	events    []history.Event
}

func valid(name string, events ...history.Event) sharingCase { return sharingCase{name, "", events} }

func invalid(name, why string, events ...history.Event) sharingCase {
	return sharingCase{name, why, events}
}

func expectVerdicts(t *testing.T, checker func(string, []history.Event) Verdict, cases ...sharingCase) {
	t.Helper()
	for _, c := range cases {
		if v := checker("x", c.events); v.OK != (c.why == "") || !strings.Contains(v.Text, c.why) {
			t.Errorf("%s: OK is %t, %q; want %q", c.name, v.OK, v.Text, c.why)
		}
	}
}

// TestKept: the checkers of lines report lost, duplicated, invented and stale ones.
func TestKept(t *testing.T) {
	one, two := on(1, "add", 1, 2, 1), on(2, "add", 3, 4, 2)
	damaged := on(1, "final", 9, 9, 1)
	damaged.Damage = "integrity_check: page 2"
	both := []sharingCase{
		valid("whole", one, two, on(3, "read", 3, 4, 1), on(1, "final", 9, 9, 1, 2), on(2, "final", 9, 9, 1, 2)),
		valid("unknown and absent", withErrno("EIO", one), on(1, "final", 9, 9)),
		valid("unknown and present", withErrno("EIO", one), on(1, "final", 9, 9, 1)),
		valid("a busy reader", one, declined(on(2, "read", 3, 4)), on(1, "final", 9, 9, 1)),
		invalid("lost update", "lacks line 1", one, two, on(1, "final", 9, 9, 2)),
		invalid("lost by an evicted mount", "lacks line 1", faultOf(1, Silent, 1, 41), on(1, "add", 1, 42, 1), two,
			on(1, "final", 50, 50, 2)),
		invalid("stale read", "lacks line 1", one, on(2, "read", 3, 4), on(1, "final", 9, 9, 1)),
		invalid("duplicate", "twice", one, on(1, "final", 9, 9, 1, 1)),
		invalid("refused", "was refused", declined(one), on(1, "final", 9, 9, 1)),
		invalid("invented", "nobody has added", one, on(1, "final", 9, 9, 1, 7)),
		invalid("too early", "before it was written", two, on(1, "read", 1, 2, 2), on(1, "final", 9, 9, 2)),
		invalid("damaged", "integrity_check", one, damaged),
		invalid("diverged", "differs", withErrno("EIO", one), on(1, "final", 9, 9, 1), on(2, "final", 9, 9)),
		invalid("locked forever", "can't be read", one, declined(on(1, "final", 9, 9))),
		invalid("unchecked", "not read", one),
	}
	reordered := []history.Event{one, two, on(3, "read", 5, 6, 2, 1), on(1, "final", 9, 9, 1, 2)}
	expectVerdicts(t, Kept, append(both, valid("reordered", reordered...))...)
	expectVerdicts(t, Serial, append(both, invalid("reordered", "prefix", reordered...))...)
}

// TestErrors: only a mount's end, its eviction or write-behind allows an error.
func TestErrors(t *testing.T) {
	const why = "no fault allows"
	eio := func(begin, end int64) history.Event { return withErrno("EIO", on(1, "add", begin, end, 1)) }
	behind := history.Event{Op: "init", Name: WriteBehind, Other: 1}
	expectVerdicts(t, func(name string, events []history.Event) Verdict { return Errors(name, events, "EIO") },
		valid("refusal", declined(on(1, "add", 1, 2, 1))),
		valid("killed", faultOf(1, Ended, 1, 5), withErrno("ENOTCONN", on(1, "add", 2, 3, 1))),
		valid("fenced", faultOf(1, Silent, 1, 41), eio(1, 42)),
		valid("fenced until closed", faultOf(1, Silent, 1, 41), eio(1, 55), eio(53, 54)),
		valid("silent twice", faultOf(1, Silent, 1, 15), faultOf(1, Silent, 16, 32), eio(1, 33)),
		valid("write-behind", behind, faultOf(1, Silent, 1, 3), eio(2, 4)),
		invalid("no fault", why, eio(1, 2)),
		invalid("write-behind without a fault", why, behind, eio(1, 2)),
		invalid("another mount killed", why, faultOf(2, Ended, 1, 5), eio(2, 3)),
		invalid("another mount evicted", why, faultOf(2, Silent, 1, 41), eio(1, 42)),
		invalid("short pause", why, faultOf(1, Silent, 1, 21), eio(1, 22)),
		invalid("before the eviction", why, faultOf(1, Silent, 1, 41), eio(1, 20)),
		invalid("long after the eviction", why, faultOf(1, Silent, 1, 41), eio(60, 61)),
		invalid("freeze", why, faultOf(0, Outage, 1, 46), eio(1, 47)),
		invalid("timeout", why, faultOf(1, Silent, 1, 41), withErrno("ETIMEDOUT", on(1, "add", 1, 31, 1))),
	)
}

// TestExclusive: a holder loses its lock only with its mount, or after 30 s of silence.
func TestExclusive(t *testing.T) {
	const why = "at once"
	first := on(1, "hold", 1, 50)
	expectVerdicts(t, Exclusive,
		valid("in turn", on(1, "hold", 1, 2), on(2, "hold", 2, 3)),
		valid("killed", faultOf(1, Ended, 2, 9), first, on(2, "hold", 3, 4)),
		valid("evicted", faultOf(1, Silent, 2, 42), on(2, "hold", 33, 34), first),
		invalid("no fault", why, first, on(2, "hold", 3, 4)),
		invalid("evicted too early", why, faultOf(1, Silent, 2, 42), first, on(2, "hold", 20, 34)),
		invalid("evicted by a freeze", why, faultOf(0, Outage, 2, 47), first, on(2, "hold", 48, 49)),
		invalid("a third mount evicted", why, faultOf(3, Silent, 2, 42), first, on(2, "hold", 33, 34)),
	)
}

// TestFollowed: tail -f prints each line once, in order, and soon.
func TestFollowed(t *testing.T) {
	one, two, final := on(1, "add", 1, 1, 1), on(1, "add", 2, 2, 2), on(2, "final", 90, 90, 1, 2)
	expectVerdicts(t, Followed,
		valid("in time", one, two, on(2, "follow", 4, 4), on(2, "follow", 8, 8, 1, 2), final),
		valid("delayed by a fault", faultOf(1, Silent, 3, 19), one, two, on(2, "follow", 20, 20), final),
		invalid("late", "not printed line 2", one, two, on(2, "follow", 20, 20, 1), final),
		invalid("late beside a fault", "not printed", faultOf(3, Silent, 3, 19), one, two, on(2, "follow", 20, 20), final),
		invalid("invisible", "not printed line 1", one, two, on(2, "final", 5, 5)),
		invalid("skipped", "did not write", one, two, on(2, "follow", 8, 8, 2), final),
		invalid("repeated", "did not write", one, two, on(2, "follow", 8, 8, 1, 1), final),
		invalid("unchecked", "no job", one),
	)
}

// TestQuota: close(2) refuses a line only after a race between mounts, and the line is kept.
func TestQuota(t *testing.T) {
	late := declined(on(1, "add", 10, 11, 1))
	late.Flag = true
	rival, saved := on(2, "add", 9, 10, 2), on(0, "unfinished", 90, 90, 1)
	expectVerdicts(t, Quota,
		valid("early", declined(on(1, "add", 10, 11, 1))),
		valid("race", rival, late, saved),
		valid("stale by a fault", faultOf(1, Silent, 2, 10), late, saved),
		valid("killed before its release", rival, late, faultOf(1, Ended, 11, 15)),
		invalid("killed later", "is lost", rival, late, faultOf(1, Ended, 20, 25)),
		invalid("lost", "is lost", rival, late),
		invalid("long full", "used up", on(2, "add", 1, 2, 2), late, saved),
		invalid("filled by itself", "used up", on(1, "add", 9, 10, 2), late, saved),
	)
}

// TestRemoved: a directory with a writer is not empty, unless that was evicted.
func TestRemoved(t *testing.T) {
	const why = "was removed"
	job := on(1, "add", 1, 45, 1)
	expectVerdicts(t, Removed,
		valid("not empty", job, declined(on(2, "rmdir", 2, 3))),
		valid("removed first", declined(job), on(2, "rmdir", 1, 2)),
		valid("stale during the removal", declined(withErrno("ESTALE", job)), on(2, "rmdir", 0, 2)),
		invalid("stale after the removal", "was missing", declined(withErrno("ESTALE", job)), on(2, "rmdir", 0, 0)),
		valid("evicted", faultOf(1, Silent, 2, 42), withErrno("ENOENT", job), on(2, "rmdir", 3, 33)),
		invalid("unnoticed", why, job, on(2, "rmdir", 2, 3)),
		invalid("evicted, unnoticed", why, faultOf(1, Silent, 2, 42), job, on(2, "rmdir", 3, 33)),
		invalid("close fails", why, withErrno("ENOENT", job), on(2, "rmdir", 2, 3)),
		invalid("vanished", "nobody had removed", declined(job), declined(on(2, "rmdir", 2, 3))),
	)
}

// TestPruned: an S3 delete takes the directory of a writer only if that was evicted.
func TestPruned(t *testing.T) {
	const why = "no fault allows"
	job, beside := on(1, "add", 1, 45, 1), on(0, "delete", 3, 33)
	beside.Flag = true
	last, lastDelete := on(2, "add", 90, 93, 2), on(0, "delete", 91, 92)
	last.Key, lastDelete.Key, lastDelete.Flag = "last", "last", true
	expectVerdicts(t, func(name string, events []history.Event) Verdict {
		return Pruned(name, append(events, last, lastDelete))
	},
		valid("kept", job, beside),
		valid("pruned first", declined(job), on(0, "delete", 1, 2)),
		valid("evicted", faultOf(1, Silent, 2, 42), withErrno("ENOENT", job), beside),
		valid("frozen", faultOf(0, Outage, 2, 44), job, withErrno("", beside)),
		invalid("close fails", why, withErrno("ENOENT", job), beside),
		invalid("close fails after a freeze", why, faultOf(0, Outage, 2, 44), withErrno("ENOENT", job), beside),
		invalid("another mount evicted", why, faultOf(2, Silent, 2, 42), withErrno("ENOENT", job), beside),
		invalid("vanished", "had an object", declined(job)),
		invalid("vanished before the delete", "had an object", declined(job), on(0, "delete", 46, 47)),
		invalid("delete fails", "without a fault", job, withErrno("", beside)),
		invalid("put fails", "without a fault", faultOf(0, Outage, 20, 30), withErrno("", on(0, "put", 1, 2))),
	)
	expectVerdicts(t, Pruned, invalid("never beside a writer", "no job", job, on(0, "delete", 44, 46)))
}
