package nemesis

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"eggsfs/internal/testing/require"
)

// TestSchedule: a seed is all that it takes to do the same again; every kind has
// its turn, nothing begins when there is no time left to meet it.
func TestSchedule(t *testing.T) {
	var kinds []string
	for _, k := range Kinds() {
		kinds = append(kinds, k.Name)
		if k.About == "" || k.class == "" || k.start == nil {
			t.Errorf("%s is not whole", k.Name)
		}
	}
	if slices.Sort(kinds); len(slices.Compact(slices.Clone(kinds))) != len(kinds) {
		t.Fatal("two kinds have one name")
	}
	kinds = slices.DeleteFunc(kinds, func(name string) bool { return kindNamed(name).Operator() || kindNamed(name).Long() })
	for seed := range uint64(200) {
		total := 60 * time.Second
		steps, err := Schedule(kinds[:5], total, seed)
		require.NoError(t, err)
		again, _ := Schedule(kinds[:5], total, seed)
		if d := cmp.Diff(steps, again); d != "" {
			t.Fatal(d)
		}
		if len(steps) < 3 {
			t.Fatalf("seed %d: %d faults in a minute", seed, len(steps))
		}
		seen := map[string]bool{}
		for i, s := range steps {
			if seen[s.Kind] && i < 5 {
				t.Fatalf("seed %d: %s twice before all others", seed, s.Kind)
			}
			seen[s.Kind] = true
			if s.For < Shortest || s.At+s.For > total-Shortest+time.Millisecond || i > 0 && s.At <= steps[i-1].At {
				t.Fatalf("seed %d: step %+v", seed, s)
			}
		}
	}
	if _, err := Schedule([]string{"kill-none"}, time.Minute, 1); err == nil {
		t.Fatal("an unknown kind is scheduled")
	}
	if _, err := Schedule([]string{"kill-one", "clone-node"}, time.Minute, 1); err == nil {
		t.Fatal("an operator mistake is scheduled with another fault")
	}
	if steps, _ := Schedule(kinds, 5*time.Second, 1); len(steps) != 0 {
		t.Fatalf("%d faults when there is no time to meet them", len(steps))
	}
}

// TestScheduleOfLongFaults: a run has one long fault in full, and time to recover from it. Consecutive seeds cover all.
func TestScheduleOfLongFaults(t *testing.T) {
	kinds, total := []string{"freeze", "kill-mount", "pause-mount-long", "leaders"}, 90*time.Second
	for seed := range uint64(50) {
		steps, err := Schedule(kinds, total, seed)
		require.NoError(t, err)
		long := slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return !kindNamed(s.Kind).Long() })
		want := kinds[seed%2*2]
		if len(long) != 1 || long[0].Kind != want || long[0].For != longFaults[want] || len(steps) < 3 {
			t.Fatalf("seed %d: %+v", seed, steps)
		}
		end := long[0].At + long[0].For + recovery
		for _, s := range steps {
			if s.At > long[0].At && s.At < end || max(end, s.At+s.For) > total {
				t.Fatalf("seed %d: %+v is too late, or too close to %+v", seed, s, long[0])
			}
		}
	}
	if _, err := Schedule([]string{"freeze"}, 50*time.Second, 1); err == nil {
		t.Fatal("a freeze is scheduled without time to recover")
	}
}

// TestRunEndsAtFailedInjection: a fault that fails may leave all nodes down, so the rest of the schedule is dropped. A
// skipped fault ends nothing.
func TestRunEndsAtFailedInjection(t *testing.T) {
	broken := errors.New("cannot unmount")
	failing := func(name string, err error) Kind {
		return Kind{name, name, 0, "process", func(context.Context, *Target, *rand.Rand) (*activeFault, error) {
			return nil, err
		}}
	}
	defer func(old []Kind) { processKinds = old }(processKinds)
	processKinds = []Kind{failing("skipped", errSkipped), failing("broken", broken)}
	synctest.Test(t, func(t *testing.T) {
		steps := []Step{{Kind: "skipped"}, {At: time.Second, Kind: "broken"}, {At: time.Hour, Kind: "skipped"}}
		clock := func() int64 { return time.Now().UnixNano() }
		done, err := Run(t.Context(), &Target{}, steps, clock, func() int { return 0 }, t.Logf)
		if !errors.Is(err, broken) || len(done) != 2 || done[0].Err != "" || done[1].Err == "" {
			t.Errorf("Run = %+v, %v", done, err)
		}
	})
}

// TestFastSchedule: twice the tempo gives the faults of a run of twice the length. Evictions need their whole time.
func TestFastSchedule(t *testing.T) {
	kinds := []string{"kill-one", "pause-mount"}
	slow, _ := Schedule(kinds, time.Minute, 1)
	fast, err := FastSchedule(kinds, time.Minute/2, 1, 2)
	if err != nil || len(fast) != len(slow) || len(fast) == 0 {
		t.Fatalf("%d steps, %v; want %d", len(fast), err, len(slow))
	}
	for i, s := range slow {
		if s.At, s.For = s.At/2, s.For/2; fast[i] != s {
			t.Errorf("step %d is %+v, want %+v", i, fast[i], s)
		}
	}
	const long = "cut-mount-long"
	fast, err = FastSchedule(append(kinds, long), time.Minute, 1, 4)
	isWhole := func(s Step) bool { return s.Kind == long && s.For == longFaults[long] }
	if err != nil || len(fast) < 3 || !slices.ContainsFunc(fast, isWhole) {
		t.Errorf("%+v, %v; want short faults, and one that outlasts an eviction", fast, err)
	}
}
