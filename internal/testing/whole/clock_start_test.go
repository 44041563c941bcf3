package whole

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestWrongClockAtColdStart: two nodes of three start, and the one with the longer log has a wrong clock. It once wrote
// its time into the shards, which erased old versions for good. The cluster must accept changes, and date them right.
func TestWrongClockAtColdStart(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		const year = 365 * 24 * time.Hour
		require.NoError(s.t, s.Begin())
		s.connect()
		s.awaitHealthy()
		dirs := 0
		mkdirs := func() {
			for range 8 {
				dirs++
				a, err := s.client.Mkdir(s.t.Context(), eggs.Root, fmt.Sprint(dirs), client.CreateOptions{Mode: 0o755})
				require.NoError(s.t, err)
				if off := time.Until(a.Ctime.Std()); off.Abs() > time.Minute {
					s.t.Fatalf("directory %d is dated %v ahead", dirs, off)
				}
				time.Sleep(time.Second / 4) // paces the load
			}
		}
		for _, shift := range []time.Duration{-year, year} {
			wrong := s.Servers[1]
			require.NoError(s.t, s.Stop(s.Servers[:1]))
			mkdirs()
			_ = s.Stop(s.Servers) // no node is left to take the leaderships
			time.Sleep(5 * time.Minute)
			require.NoError(s.t, wrong.Shift(shift))
			require.NoError(s.t, wrong.Start())
			time.Sleep(10 * time.Second) // alone, it must not come to trust its clock
			require.NoError(s.t, s.Servers[0].Start())
			s.connect()
			mkdirs()
			require.NoError(s.t, wrong.Shift(0))
			require.NoError(s.t, s.Ready())
			s.awaitStatus(client.Healthy)
		}
	})
}
