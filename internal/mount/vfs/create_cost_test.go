package vfs

import (
	"fmt"
	"runtime/debug"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestCostOfCreate counts the requests to the nodes and the allocations that a new file of 110 KB takes. Features tend
// to add a little of both, which a benchmark shows only after several have. The allocations include those of the node.
func TestCostOfCreate(t *testing.T) {
	const files = 200
	content := make([]byte, 110_000)
	for i := range content {
		content[i] = byte(i)
	}
	for _, c := range []struct {
		writeBehind                   bool
		changes, queries, allocations float64 // at most, per file
	}{
		{false, 1.1, 0.02, 578},
		{true, 0.1, 0.02, 480},
	} {
		t.Run(fmt.Sprint("write-behind=", c.writeBehind), func(t *testing.T) {
			options := client.Options{WriteBehind: c.writeBehind}
			runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 3}, options, nil, func(m *testFS) {
				created := 0
				series := func() {
					for range files {
						created++
						h := m.open(fmt.Sprint(created), unix.O_WRONLY|unix.O_TRUNC)
						m.ok(h.Write(Caller{}, content, 0, unix.O_WRONLY, false))
						m.ok(h.Flush(Caller{}, 0))
						h.Release()
					}
					m.ok(m.Sync())
				}
				allocations := testing.AllocsPerRun(1, series) / files // after a first series, which opens the connections
				count := func(method wire.Method) float64 { return float64(m.world.Count(method)) / float64(created) }
				changes, queries := count(wire.MethodShard), count(wire.MethodShardQuery)+count(wire.MethodCdcQuery)
				if changes > c.changes || queries > c.queries || allocations > c.allocations && !detectsRaces() {
					t.Errorf("a file takes %.2f changes, %.2f queries and %.0f allocations; want at most %v, %v and %v",
						changes, queries, allocations, c.changes, c.queries, c.allocations)
				}
				m.has(fmt.Sprint(created), string(content))
			})
		})
	}
}

// detectsRaces reports whether the race detector is on, under which pools drop their items.
func detectsRaces() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
