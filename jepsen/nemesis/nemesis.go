// Package nemesis injects faults into a running cluster: into processes, network, disks and clocks, and as
// mistakes of an operator. A seed decides the schedule. What was injected, and when, is recorded.
package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"eggsfs/internal/backoff"
)

// Needs says what a fault requires, as bits.
type Needs uint8

// What a fault may need.
const (
	Network Needs = 1  // network namespaces
	Disks   Needs = 2  // a lossy file system below each node's data
	Clocks  Needs = 4  // binaries whose clock can be set
	Mounts  Needs = 8  // mounts
	Many    Needs = 16 // three nodes or more
	Five    Needs = 32 // five nodes or more: fewer hold more of a span than its parity, after an outage
	Drives  Needs = 64 // emulated block devices below the data directories and the disks
)

// Kind is one way to break a cluster.
type Kind struct {
	Name  string
	About string
	Needs Needs
	class string // faults of one class do not overlap
	start injector
}

// injector injects a fault. What the fault hits is chosen by rng.
type injector func(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error)

// Counts reports whether the fault counts the packets or calls that met it. Others count
// as met when operations were under way.
func (k Kind) Counts() bool {
	return k.class == "network" || k.class == "cable" || k.class == "disk" || k.class == "drive"
}

// errSkipped is the error of a fault that cannot begin, since another one is in its way. The run can pass, if it has
// enough others.
var errSkipped = errors.New("left out")

// activeFault is a fault that was injected and is not healed yet.
type activeFault struct {
	what  string
	mount int           // that it hits, from 1; 0: none
	delay time.Duration // from the call of its injector to its begin
	hold  func()        // returns when the fault may be healed after its time; may be nil
	heal  func() error
	met   func() uint64 // how many packets or calls it has hit; nil: the operations under way are counted
	// observe checks and describes the cluster's reaction. The fault lasts until it returns. It may be nil.
	observe func() (string, error)
}

// Injected is one fault as it happened.
type Injected struct {
	Kind  string `json:"kind"`
	What  string `json:"what"`
	Mount int    `json:"mount,omitempty"` // that it hit, from 1
	Seed  uint64 `json:"seed"`
	Begin int64  `json:"begin"` // ns of the run's clock
	End   int64  `json:"end"`
	Met   uint64 `json:"met"` // packets, calls or operations that met it
	Err   string `json:"err,omitempty"`
	// Reaction describes the cluster's reaction, if the fault has checked it and found it right.
	Reaction string `json:"reaction,omitempty"`
}

// Kinds are all faults, in the order of the help.
func Kinds() []Kind {
	return slices.Concat(processKinds, clientKinds, memberKinds, networkKinds, linkKinds, diskKinds, driveKinds,
		clockKinds, operatorKinds)
}

func kindNamed(name string) *Kind {
	for _, k := range Kinds() {
		if k.Name == name {
			return &k
		}
	}
	return nil
}

// Want returns what the kinds need together.
func Want(kinds []string) Needs {
	var all Needs
	for _, name := range kinds {
		if k := kindNamed(name); k != nil {
			all |= k.Needs
		}
	}
	return all
}

// Run goes through the steps until ctx is done; all is healed when it returns, or
// the error of an Injected says what is not. A fault waits until the one before of its class is
// healed, which can take longer than its time, and is left out when the run ends meanwhile.
//
// A fault whose injection fails may be half done, and nothing heals it. Run then begins no further fault, heals the
// others, and returns the error.
func Run(ctx context.Context, t *Target, steps []Step, clock func() int64, under func() int,
	say func(format string, a ...any),
) ([]Injected, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	var failed error
	var mu sync.Mutex
	var done []Injected
	var wg sync.WaitGroup
	begin := time.Now()
	turns := map[string]chan struct{}{}
	for _, s := range steps {
		if !backoff.Sleep(ctx, time.Until(begin.Add(s.At))) {
			break
		}
		class := kindNamed(s.Kind).class
		if turns[class] == nil {
			turns[class] = make(chan struct{}, 1)
		}
		turn := turns[class]
		wg.Go(func() {
			select {
			case turn <- struct{}{}:
				defer func() { <-turn }()
			case <-ctx.Done():
				return
			}
			if ctx.Err() != nil { // select chooses at random if both are ready
				return
			}
			in, err := t.inject(ctx, s, clock, under, say)
			mu.Lock()
			defer mu.Unlock()
			done = append(done, in)
			if err != nil {
				failed = errors.Join(failed, err)
				abort()
			}
		})
	}
	wg.Wait()
	slices.SortFunc(done, func(a, b Injected) int { return int(a.Begin - b.Begin) })
	return done, failed
}

// inject injects one fault and heals it after its time. It fails if the injection does.
func (t *Target) inject(ctx context.Context, s Step, clock func() int64, under func() int,
	say func(format string, a ...any),
) (Injected, error) {
	in := Injected{Kind: s.Kind, Seed: s.Seed, Begin: clock()}
	r, err := kindNamed(s.Kind).start(ctx, t, rand.New(rand.NewPCG(s.Seed, 1)))
	if err != nil {
		in.End = clock()
		say("%s: %v", s.Kind, err)
		if errors.Is(err, errSkipped) {
			in.What, in.Begin = err.Error(), in.End // it has hit nothing
			return in, nil
		}
		in.Err = err.Error()
		return in, fmt.Errorf("%s could not be injected: %w", s.Kind, err)
	}
	in.What, in.Mount, in.Begin = r.what, r.mount, in.Begin+int64(r.delay)
	var wrong error
	if r.observe != nil {
		say("%s: %s, %d operations under way", s.Kind, r.what, under())
		in.Reaction, wrong = r.observe()
	} else {
		say("%s: %s for %s, %d operations under way", s.Kind, r.what, s.For.Round(100*time.Millisecond), under())
		backoff.Sleep(ctx, s.For)
	}
	if r.hold != nil {
		r.hold()
	}
	if r.met != nil {
		in.Met = r.met()
	}
	if err := r.heal(); err != nil {
		wrong = errors.Join(wrong, fmt.Errorf("heal: %w", err))
	}
	if wrong != nil {
		in.Reaction, in.Err = "", wrong.Error()
	}
	in.End = clock()
	say("%s: healed %s", s.Kind, in.Err)
	return in, nil
}
