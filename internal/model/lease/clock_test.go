package lease

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestBootClock: a burst of readings asks the kernel once, and the first reading after a suspension includes it.
func TestBootClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asleep time.Duration
		calls := 0
		c := &bootClock{begin: time.Now(), suspended: func() int64 { calls++; return int64(asleep) }}
		first := c.read()
		for range 100 {
			time.Sleep(time.Microsecond)
			c.read()
		}
		if first <= 0 || calls != 1 {
			t.Fatalf("the first reading is %v, and 101 readings asked the kernel %d times", first, calls)
		}
		asleep = time.Hour
		time.Sleep(minSuspension)
		if got, want := c.read()-first, time.Hour+minSuspension+100*time.Microsecond; got != want {
			t.Fatalf("%v have passed, want %v", got, want)
		}
	})
}

func TestMaySuspend(t *testing.T) {
	for _, c := range []struct {
		what            string
		monotonic, wall time.Duration
		want            bool
	}{
		{"consecutive readings", time.Microsecond, time.Microsecond, false},
		{"a suspension", time.Microsecond, time.Hour, true},
		{"the wall clock was set back", time.Microsecond, -time.Hour, true},
		{"the wall clock was set back by the time that has passed", time.Second, 0, true},
	} {
		if got := maySuspend(c.monotonic, c.wall); got != c.want {
			t.Errorf("%s: %v, want %v", c.what, got, c.want)
		}
	}
}
