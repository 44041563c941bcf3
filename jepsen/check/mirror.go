package check

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"eggsfs/jepsen/history"
)

// The operations in the history of a mirror. Other is the term: it starts at 1, and grows with each promotion. In each
// term one site is the source, and each writer changes its own directory there. A tree is recorded in List, as the
// checksums of its top-level entries.
const (
	// MirrorStep is an atomic change by the writer Key, after which its directory has the checksum Sum. The event
	// "init" has the checksum before the first step.
	MirrorStep = "step"
	// MirrorRound is the replica's snapshot Name, which was created at the time Value.
	MirrorRound = "round"
	// MirrorProbe is an attempt to change a replica.
	MirrorProbe = "probe"
	// MirrorPromoted is a live tree after the promotion that ends the term, before anybody may have written there.
	// Name is the replica's newest round.
	MirrorPromoted = "promoted"
	// MirrorComplete is a tree that must have all acknowledged steps of the term. Name says which.
	MirrorComplete = "complete"
)

// What a run must have done to show anything.
const (
	LeastRounds      = 5 // of the first term, each with another tree than the one before
	leastMirrorFault = 2 // faults that met something, which the Value of their event counts
)

// Mirror checks the history of two sites.
func Mirror(events []history.Event) []Verdict {
	return []Verdict{
		mirrorRounds(events), mirrorGuard(events), mirrorPromotions(events), mirrorComplete(events),
		mirrorWorth(events),
	}
}

// writerState is a state of a writer's directory, and the longest period in which it may have been current.
type writerState struct {
	sum      uint64
	from, to int64
}

// sourceStates are the successive states of each writer in one term.
type sourceStates map[string][]writerState

func statesOf(events []history.Event, term uint64) sourceStates {
	all := sourceStates{}
	for _, e := range acknowledged(events, "init", MirrorStep) {
		if e.Other != term {
			continue
		}
		next := writerState{e.Sum, math.MinInt64, math.MaxInt64}
		if n := len(all[e.Key]); n > 0 {
			all[e.Key][n-1].to, next.from = e.End, e.Begin
		}
		all[e.Key] = append(all[e.Key], next)
	}
	return all
}

func acknowledged(events []history.Event, ops ...string) []history.Event {
	return slices.DeleteFunc(withOp(events, ops...), func(e history.Event) bool { return e.Outcome != history.OK })
}

// had reports whether the source may have had this tree at one instant of a period.
func (s sourceStates) had(tree map[string]uint64, from, to int64) bool {
	periods := []writerState{{from: from, to: to}}
	for writer, states := range s {
		var common []writerState
		for _, state := range states {
			for _, p := range periods {
				p.from, p.to = max(p.from, state.from), min(p.to, state.to)
				if state.sum == tree[writer] && p.from <= p.to {
					common = append(common, p)
				}
			}
		}
		periods = common
	}
	return len(periods) > 0 && len(tree) == len(s)
}

// roundsOf returns the rounds of a term that were read, from the oldest.
func roundsOf(events []history.Event, term uint64) []history.Event {
	rounds := acknowledged(events, MirrorRound)
	rounds = slices.DeleteFunc(rounds, func(e history.Event) bool { return e.Other != term })
	slices.SortStableFunc(rounds, func(a, b history.Event) int { return cmp.Compare(a.Value, b.Value) })
	return rounds
}

func lastTerm(events []history.Event) (last uint64) {
	for _, e := range events {
		last = max(last, e.Other)
	}
	return last
}

// mirrorRounds checks that each round has a tree that the source had after the previous round and before its own end.
func mirrorRounds(events []history.Event) Verdict {
	const check = "mirror: rounds"
	for term := range lastTerm(events) + 1 {
		states, previous := statesOf(events, term), history.Event{}
		for _, r := range roundsOf(events, term) {
			if !states.had(r.List, math.MinInt64, math.MaxInt64) {
				return bad(check, []history.Event{r}, "the source never had the tree of %s", r.Name)
			}
			if !states.had(r.List, int64(previous.Value), int64(r.Value)) {
				return bad(check, []history.Event{previous, r}, "%s has a tree from outside its round", r.Name)
			}
			previous = r
		}
	}
	read := len(acknowledged(events, MirrorRound))
	return good(check, "%d snapshots are states of the source; %d were removed before they were read", read,
		len(withOp(events, MirrorRound))-read)
}

// mirrorGuard checks that a replica refuses changes, and that each promoted site accepts them.
func mirrorGuard(events []history.Event) Verdict {
	const check = "mirror: read-only"
	if accepted := acknowledged(events, MirrorProbe); len(accepted) > 0 {
		return bad(check, accepted, "a replica accepted %s", accepted[0].Name)
	}
	refused := slices.DeleteFunc(withOp(events, MirrorProbe), func(e history.Event) bool { return !e.Flag })
	if len(refused) == 0 {
		return bad(check, withOp(events, MirrorProbe), "no change was refused as read-only")
	}
	steps := acknowledged(events, MirrorStep)
	for _, p := range acknowledged(events, MirrorPromoted) {
		if !slices.ContainsFunc(steps, func(e history.Event) bool { return e.Other == p.Other+1 }) {
			return bad(check, []history.Event{p}, "no write succeeded after promotion %d", p.Other)
		}
	}
	return good(check, "replicas refused %d changes, and accepted writes after their promotion", len(refused))
}

// mirrorPromotions checks that a promoted tree is that of the last round, and stays so.
func mirrorPromotions(events []history.Event) Verdict {
	const check = "mirror: promotion"
	reads, first := acknowledged(events, MirrorPromoted), map[uint64]history.Event{}
	for _, p := range reads {
		if before, ok := first[p.Other]; ok {
			if before.Name != p.Name || !maps.Equal(before.List, p.List) {
				return bad(check, []history.Event{before, p}, "the replica has changed after its promotion")
			}
			continue
		}
		first[p.Other] = p
		rounds := roundsOf(events, p.Other)
		if n := len(rounds); n == 0 || rounds[n-1].Name != p.Name || !maps.Equal(rounds[n-1].List, p.List) {
			return bad(check, append(rounds, p), "the promoted tree is not that of the last finished round")
		}
	}
	if len(reads) == 0 {
		return bad(check, nil, "there was no promotion")
	}
	return good(check, "%d promoted trees equal their last round, in %d reads", len(first), len(reads))
}

// mirrorComplete checks that failback and switchover lose nothing that was acknowledged.
func mirrorComplete(events []history.Event) Verdict {
	const check = "mirror: no loss"
	trees := acknowledged(events, MirrorComplete)
	for _, c := range trees {
		if !statesOf(events, c.Other).had(c.List, math.MaxInt64, math.MaxInt64) {
			return bad(check, []history.Event{c}, "%s differs from what was acknowledged", c.Name)
		}
	}
	return good(check, "%d trees after a failback or a switchover have all acknowledged changes", len(trees))
}

// mirrorWorth checks that the run had enough rounds and faults to show anything.
func mirrorWorth(events []history.Event) Verdict {
	const check = "mirror: worth"
	same := func(a, b history.Event) bool { return maps.Equal(a.List, b.List) }
	rounds := slices.CompactFunc(roundsOf(events, 1), same)
	faults := withOp(events, "fault")
	met := slices.DeleteFunc(slices.Clone(faults), func(e history.Event) bool { return e.Value == 0 })
	if len(rounds) < LeastRounds || len(met) < leastMirrorFault {
		return bad(check, faults, "%d rounds with changes and %d faults that met something; a run needs %d and %d",
			len(rounds), len(met), LeastRounds, leastMirrorFault)
	}
	return good(check, "%d rounds with changes; %d of %d faults met a round or packets", len(rounds), len(met),
		len(faults))
}
