package nemesis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Step is one fault of a schedule.
type Step struct {
	At   time.Duration `json:"at"`
	For  time.Duration `json:"for"`
	Kind string        `json:"kind"`
	Seed uint64        `json:"seed"`
}

// Bounds of a schedule.
const (
	Shortest = 2 * time.Second // fault
	longest  = 9 * time.Second
	firstAt  = 3 * time.Second
	gap      = 5 * time.Second // between faults, at most
	overlap  = 4               // one in so many begins before the last has ended
)

// longFaults are the kinds that outlast the 30 s after which a silent mount is evicted, and their durations.
var longFaults = map[string]time.Duration{
	"freeze": 45 * time.Second, "pause-mount-long": 40 * time.Second, "cut-mount-long": 40 * time.Second,
}

// recovery is the time without a new fault after a long one.
const recovery = 10 * time.Second

// Long reports whether the fault lasts longer than a silent mount keeps its locks.
func (k Kind) Long() bool { return longFaults[k.Name] > 0 }

// Schedule makes a schedule from a seed. Every kind comes once before any comes twice. No fault begins when less than
// twice the shortest fault's time is left. Of the long kinds a schedule has one, and consecutive seeds take them in
// turn.
func Schedule(kinds []string, total time.Duration, seed uint64) ([]Step, error) {
	return FastSchedule(kinds, total, seed, 1)
}

// FastSchedule is Schedule with tempo times as many short faults, each that much shorter. A long one keeps its length.
func FastSchedule(kinds []string, total time.Duration, seed uint64, tempo int) ([]Step, error) {
	for _, k := range kinds {
		if kindNamed(k) == nil {
			return nil, fmt.Errorf("nemesis: there is no %q; see eggsjepsen list", k)
		}
		if tempo > 1 && kindNamed(k).Operator() {
			return nil, fmt.Errorf("nemesis: %s can't be shortened", k)
		}
		if kindNamed(k).Operator() != kindNamed(kinds[0]).Operator() {
			return nil, fmt.Errorf("nemesis: %s and %s can't be in one run: operator mistakes check reactions that "+
				"other faults would change", kinds[0], k)
		}
	}
	isLong := func(name string) bool { return kindNamed(name).Long() }
	long := slices.DeleteFunc(slices.Clone(kinds), func(name string) bool { return !isLong(name) })
	if len(long) == 0 {
		return fastSteps(kinds, total, seed, tempo), nil
	}
	s := Step{At: firstAt, Kind: long[seed%uint64(len(long))]}
	s.For = longFaults[s.Kind]
	if least := firstAt + s.For + recovery; total < least {
		return nil, fmt.Errorf("nemesis: %s needs a run of %s or more", s.Kind, least)
	}
	short := slices.DeleteFunc(slices.Clone(kinds), isLong)
	return insert(fastSteps(short, total-s.For-recovery, seed, tempo), s, seed), nil
}

// fastSteps is shortSteps with tempo times as many faults, each that much shorter.
func fastSteps(kinds []string, total time.Duration, seed uint64, tempo int) []Step {
	steps := shortSteps(kinds, total*time.Duration(tempo), seed)
	for i, s := range steps {
		steps[i].At, steps[i].For = s.At/time.Duration(tempo), s.For/time.Duration(tempo)
	}
	return steps
}

// insert puts a long step in the place of a random other one, and delays that and the later ones.
func insert(steps []Step, long Step, seed uint64) []Step {
	rng := rand.New(rand.NewPCG(seed, 1))
	long.Seed = rng.Uint64()
	if len(steps) == 0 {
		return []Step{long}
	}
	at := rng.IntN(len(steps))
	long.At = steps[at].At
	for i := at; i < len(steps); i++ {
		steps[i].At += long.For + recovery
	}
	return slices.Insert(steps, at, long)
}

func shortSteps(kinds []string, total time.Duration, seed uint64) []Step {
	rng := rand.New(rand.NewPCG(seed, 0))
	var steps []Step
	var order []string
	for at := firstAt; len(kinds) > 0 && at+2*Shortest <= total; {
		if len(order) == 0 {
			order = slices.Clone(kinds)
			rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		}
		s := Step{At: at, Kind: order[0], Seed: rng.Uint64()}
		order = order[1:]
		s.For = min(Shortest+time.Duration(rng.Int64N(int64(longest-Shortest))), total-at-Shortest)
		if Overloads(s.Kind) { // it must outlast the deadlines of transfers
			s.For = min(longest, total-at-Shortest)
		}
		steps = append(steps, s)
		next := s.For + time.Second + time.Duration(rng.Int64N(int64(gap)))
		if rng.IntN(overlap) == 0 && len(order) > 0 && kindNamed(order[0]).class != kindNamed(s.Kind).class {
			next = s.For / 2
		}
		at += next
	}
	return steps
}
