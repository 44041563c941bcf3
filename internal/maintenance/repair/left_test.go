package repair

import (
	"testing"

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
