package repair_test

import (
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestLeastParityFirst: spans are repaired in the order of their remaining parity, within files and across shards. A
// span that had lost its only parity block used to wait for those that had lost two of four.
func TestLeastParityFirst(t *testing.T) {
	setup := func(_ int, c *nodeConfig) { c.local, c.scheduler.Parallel = true, 1 }
	simulate(t, setup, func(t *testing.T, s *simulation) {
		for i := range 12 {
			dead := 1 + i%2
			for k, span := range s.addFile(eggs.ShardID(i%5), 2, 2*smallDisks, []uint64{1, 2}[:dead]...) {
				span.parity = uint32(max(4-(i/2+k)%4, dead))
			}
		}
		s.retire(1, 2)
		s.start()
		s.finish()
		var left []int
		for _, span := range s.swapped {
			left = append(left, int(span.parity)-span.dead)
		}
		if !slices.IsSorted(left) || left[0] != 0 || left[len(left)-1] != 3 {
			t.Errorf("the remaining parity in the order of repair: %v", left)
		}
	})
}

// TestSecondFailure: when a second disk fails during a rebuild, the spans on both disks overtake the others in every
// shard. They used to wait until that disk was retired, which takes an hour.
func TestSecondFailure(t *testing.T) {
	for name, second := range map[string]*wire.DiskFact{
		"retired": {Id: 2, Retired: true}, "silent": {Id: 2, SilentSince: 1},
	} {
		t.Run(name, func(t *testing.T) {
			setup := func(_ int, c *nodeConfig) { c.local, c.scheduler.Parallel, c.worker.Rate = true, 1, blockSize/3 }
			simulate(t, setup, func(t *testing.T, s *simulation) {
				const shards = 3
				for shard := range eggs.ShardID(shards) {
					for range 8 {
						s.addFile(shard, 1, 2*smallDisks, 1)
					}
					s.addFile(shard, 1, 2*smallDisks, 1, 2)
				}
				if !second.Retired {
					s.left -= shards // its blocks stay
				}
				s.retire(1)
				s.start()
				time.Sleep(9 * time.Second)
				s.change(second)
				s.mu.Lock()
				before := len(s.swapped)
				s.mu.Unlock()
				s.finish()
				// One span is in progress, and one more may begin before the change is seen.
				late := slices.IndexFunc(s.swapped[before+2+shards:], func(x *simSpan) bool { return x.dead == 2 })
				if before == 0 || late >= 0 {
					t.Errorf("%d spans were done at the failure, and an endangered one is %d places late", before, late+1)
				}
			})
		})
	}
}
