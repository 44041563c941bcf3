package whole

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// Bounds of a fault, in fake time.
const (
	shortest = 500 * time.Millisecond
	longest  = 8500 * time.Millisecond
)

// Step is one fault of a schedule.
type Step struct {
	At, For time.Duration // of fake time
	Kind    string
	Seed    uint64
}

func (s Step) String() string {
	return fmt.Sprintf("%7.2fs for %.2fs %s", s.At.Seconds(), s.For.Seconds(), s.Kind)
}

// Schedule returns the faults of a seed. Some of them overlap.
func Schedule(seed uint64, total time.Duration) []Step {
	rng := rand.New(rand.NewPCG(seed, 2))
	var steps []Step
	for at := time.Second; ; {
		s := Step{At: at, For: shortest + time.Duration(rng.Int64N(int64(longest-shortest))), Seed: rng.Uint64()}
		s.Kind = faults[rng.IntN(len(faults))].name
		if s.At+s.For > total {
			return steps
		}
		steps = append(steps, s)
		at += time.Duration(rng.Int64N(int64(s.For * 3 / 2)))
	}
}

// runSchedule applies the faults of a schedule. All are over when it returns.
func (t *target) runSchedule(steps []Step) error {
	begin := time.Now()
	var all sync.WaitGroup
	errs := make(chan error, len(steps))
	for _, s := range steps {
		time.Sleep(time.Until(begin.Add(s.At)))
		all.Go(func() {
			for _, f := range faults {
				if f.name != s.Kind {
					continue
				}
				what, end := f.do(t, rand.New(rand.NewPCG(s.Seed, 3)))
				t.logf("%s: %s", s.Kind, what)
				time.Sleep(time.Until(begin.Add(s.At + s.For)))
				if err := end(); err != nil {
					errs <- fmt.Errorf("%s: %s: %w", s.Kind, what, err)
				}
				t.logf("%s is over", s.Kind)
			}
		})
	}
	all.Wait()
	t.Net.Heal()
	select {
	case err := <-errs:
		return err
	default:
		return nil
	}
}
