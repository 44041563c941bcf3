package safety

import "eggsfs/wire"

// Class is one class that is shown to operators.
type Class struct {
	Bit  Classes
	Name string // in JSON and as a metric's label
	Text string // follows a number of files
}

// Shown lists the classes that status, page and metrics show, the worst first.
var Shown = []Class{
	{Lost, "lost", "lost"},
	{Unavailable, "unavailable", "unavailable"},
	{Degraded, "degraded", "degraded"},
	{BelowPolicy, "below_policy", "below policy"},
	{AtRisk, "at_risk", "would not survive the loss of one node"},
}

// tallies returns the fields of s by the number of their bit in Classes.
func tallies(s *wire.Safety) [7]**wire.Tally {
	return [...]**wire.Tally{
		&s.Lost, &s.Unavailable, &s.Degraded, &s.BelowPolicy, &s.AtRisk, &s.Crowded, &s.Provisional,
	}
}

// Tally returns the count of one class, nil if there is none. s may be nil.
func Tally(s *wire.Safety, class Classes) *wire.Tally {
	if s != nil {
		for i, t := range tallies(s) {
			if class == 1<<i {
				return *t
			}
		}
	}
	return nil
}

// Count adds files to each of the classes.
func Count(s *wire.Safety, classes Classes, files, bytes uint64) {
	for i, t := range tallies(s) {
		if classes&(1<<i) == 0 || files == 0 {
			continue
		}
		if *t == nil {
			*t = &wire.Tally{}
		}
		(*t).Files += files
		(*t).Bytes += bytes
	}
}

// Add adds the counts of more, which may be nil, to sum.
func Add(sum, more *wire.Safety) {
	if more == nil {
		return
	}
	for i, t := range tallies(more) {
		Count(sum, 1<<i, (*t).GetFiles(), (*t).GetBytes())
	}
	sum.Shards += more.Shards
	sum.Incomplete += more.Incomplete
	sum.Reported += more.Reported
}

// raise makes each count of s at least that of other.
func raise(s, other *wire.Safety) {
	theirs := tallies(other)
	for i, t := range tallies(s) {
		if (*theirs[i]).GetFiles() > (*t).GetFiles() {
			*t = *theirs[i]
		}
	}
}
