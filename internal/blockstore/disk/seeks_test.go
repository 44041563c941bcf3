package disk

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
)

// workOf returns requests of a size that each keep the device busy for so many microseconds.
func workOf(reads, writes, bytes, micros int64) deviceWork {
	busy := time.Duration((reads+writes)*micros) * time.Microsecond
	return deviceWork{reads, writes, (reads + writes) * bytes, busy, busy}
}

func TestSeekVotes(t *testing.T) {
	deepQueue, clockTicks := workOf(1000, 1000, 4096, 20), workOf(20, 0, 4096, 200)
	deepQueue.waited *= 1000
	clockTicks.busy *= 20
	for name, c := range map[string]struct {
		claim bool
		work  deviceWork
		votes int
	}{
		"random reads of a hard disk":          {true, workOf(80, 0, 128<<10, 12_000), 1},
		"block writes of a hard disk":          {true, workOf(0, 150, 512<<10, 6000), 1},
		"a hard disk that claims to be flash":  {false, workOf(80, 0, 128<<10, 12_000), 1},
		"a sweep of a hard disk":               {true, workOf(1600, 0, 128<<10, 600), 0},
		"too few requests":                     {true, workOf(3, 0, 4096, 12_000), 0},
		"flash with slow syncs":                {false, workOf(0, 100, 4096, 4000), 0},
		"a virtual disk limited to 125 MB/s":   {true, workOf(0, 480, 256<<10, 2100), 0},
		"a virtual disk that claims to rotate": {true, workOf(100, 100, 16<<10, 600), -1},
		"large reads of throttled flash":       {false, workOf(120, 0, 1<<20, 8400), 0},
		"streams on flash":                     {true, workOf(1000, 0, 1<<20, 500), -1},
		"saturated flash":                      {true, deepQueue, -1},
		"lone requests on an older kernel":     {true, clockTicks, -1},
	} {
		d := seekDetector{claimsRotation: c.claim}
		if d.vote(c.work); d.votes != c.votes || d.verdict != (c.votes > 0) {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

// The kernel's counters give the verdict and the signs of life. Neither idleness nor one fast burst changes the verdict.
func TestDeviceCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Dir
		sysfs, reads, ms := t.TempDir(), 0, 0
		work := func(pause time.Duration, moreReads, moreMs int) bool {
			reads, ms = reads+moreReads, ms+moreMs
			stat := fmt.Appendf(nil, "  %d 0 %d %d 0 0 0 0 0 %d 0\n", reads, 8*reads, ms, ms)
			require.NoError(t, os.WriteFile(sysfs+"/stat", stat, 0o644))
			time.Sleep(pause)
			return f.Seeks()
		}
		work(0, 100, 1200)
		if f.counters.open(sysfs, false); !f.Seeks() {
			t.Error("the work before the start does not count")
		}
		for range 100 {
			work(20*time.Second, 1, 0)
		}
		for range maxVotes - 1 {
			work(time.Second, 1000, 10)
		}
		if !work(time.Second, 1000, 10) || work(time.Second, 1000, 10) {
			t.Errorf("it should take more than maxVotes fast samples: %+v", f.counters.seeks)
		}
		if time.Sleep(time.Minute); f.Activity().Silence != time.Minute {
			t.Errorf("an idle device: %+v", f.Activity())
		}
		if work(time.Second, 1, 0); f.Activity().Silence != 0 {
			t.Errorf("another program has used the device: %+v", f.Activity())
		}
	})
}
