package whole

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestClockJump: clocks are a year ahead for seconds while directories are made, first on one node and then on all.
// That once dated all later changes a year ahead. Time that has really passed is followed, and if the clocks go back
// after that, status names the shards that are ahead.
func TestClockJump(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		const year = 365 * 24 * time.Hour
		require.NoError(s.t, s.Begin())
		s.connect()
		dirs := 0
		mkdir := func() (ahead time.Duration) {
			dirs++
			a, err := s.client.Mkdir(s.t.Context(), eggs.Root, fmt.Sprint(dirs), client.CreateOptions{Mode: 0o755})
			require.NoError(s.t, err)
			return time.Until(a.Ctime.Std())
		}
		for _, servers := range [][]*Server{s.Servers, s.Servers[:1]} {
			for _, shift := range []time.Duration{year, 0} {
				require.NoError(s.t, inParallel(servers, func(n *Server) error { return n.Shift(shift) }))
				for range 12 {
					time.Sleep(time.Second / 4) // paces the load; nodes read their clock files each second
					if ahead := mkdir(); ahead > time.Second {
						s.t.Fatalf("%d clocks are off by %v: a directory is dated %v ahead", len(servers), shift, ahead)
					}
				}
			}
		}
		s.awaitStatus(client.Healthy)

		require.NoError(s.t, inParallel(s.Servers, func(n *Server) error { return n.Skip(time.Minute) }))
		time.Sleep(2 * time.Second)
		if ahead := mkdir(); ahead < time.Minute/2 {
			s.t.Fatalf("after a suspend of a minute a directory is dated only %v ahead", ahead)
		}
		require.NoError(s.t, inParallel(s.Servers, func(n *Server) error { return n.Shift(0) }))
		s.await("status names the shards that are ahead", func() error {
			st, err := s.client.ClusterStatus(s.t.Context())
			if err == nil && !strings.Contains(fmt.Sprint(st.Problems), "the time of shards is ahead") {
				err = fmt.Errorf("its problems are %v", st.Problems)
			}
			return err
		})
	})
}
