package repair

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

func TestLeftFromSchedulers(t *testing.T) {
	const disk = 7
	sc, listed := &Scheduler{shards: AllShards{}}, Left{5, 10, AtLeast}
	check := func(want Left) {
		t.Helper()
		if got := listed.orReported(disk, []*wire.NodeStatus{{Left: sc.Left()}}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	sc.onDisks.track(map[eggs.DiskID]clusterfacts.Leaving{disk: clusterfacts.Absent})
	check(listed)
	for s := range eggs.Shards {
		if sc.onDisks.set(onDisk{eggs.ShardID(s), disk}, Left{Files: 10, Blocks: 20}); s == 0 {
			check(Left{10, 20, AtLeast})
		}
	}
	for range 2 {
		sc.onDisks.subtract(&client.BlockSpan{Blocks: []*wire.Certificate{{Disk: 1}, {Disk: disk}}}, []int{0, 1})
	}
	check(Left{2559, 5118, About})
	sc.onDisks.track(nil)
	check(listed)
}

// TestMoveRate: the rate is that of the last five to ten minutes, unknown at first, and 0 once nothing moves.
func TestMoveRate(t *testing.T) {
	var r moveRate
	now := time.Unix(1, 0)
	for _, step := range []struct{ seconds, perSecond, want int }{{29, 4, 0}, {1, 4, 4}, {600, 2, 2}, {600, 0, 0}} {
		for range step.seconds {
			r.add(now, uint64(step.perSecond))
			now = now.Add(time.Second)
		}
		if got := r.perSecond(now); got != float64(step.want) {
			t.Errorf("%+v: %v blocks a second", step, got)
		}
	}
}
