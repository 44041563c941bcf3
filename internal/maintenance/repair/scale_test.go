package repair_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/testing/needs"
)

// loss is the loss of disks of one node, in a cluster of 100 storage nodes with 36 disks each and 5 metadata nodes.
type loss struct {
	disks    int  // 36: the node
	shards   int  // that have the files; 1: they are in one directory
	fraction int  // one in so many blocks of the 16 TB of a disk is simulated, and the time is multiplied by it
	busy     bool // clients use all disks all the time, which halves their rate for repair
	limit    time.Duration
}

func (l loss) String() string {
	return fmt.Sprintf("disks=%d,shards=%d,fraction=%d,busy=%v", l.disks, l.shards, l.fraction, l.busy)
}

// check simulates the repair. Each file has one span of 32 MiB, which is the most work for a leader.
func (l loss) check(t *testing.T) {
	const nodes, disksEach, blocksOfDisk = 100, 36, 16_000_000_000_000 / blockSize
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, nodes, disksEach, 5, nil)
		s.exclude(l.disks)
		spans := l.disks * blocksOfDisk / l.fraction
		for i := range spans {
			s.addFile(eggs.ShardID(i%l.shards), 1, l.disks, uint64(1+s.rnd.IntN(l.disks)))
		}
		for d := range l.disks {
			s.retire(uint64(d + 1))
		}
		for _, d := range s.disks {
			if l.busy {
				d.queue.Begin(diskqueue.Client)
			}
		}
		s.start()
		took := s.finish()

		s.mu.Lock()
		defer s.mu.Unlock()
		var work, traffic, seeks []int64
		var commits, bytes int64
		for _, n := range s.nodes {
			work, traffic = append(work, int64(n.worker.Stats().Spans)), append(traffic, n.traffic)
		}
		for _, d := range s.disks {
			seeks, bytes = append(seeks, d.seeks), bytes+d.bytes
		}
		for _, n := range s.commits {
			commits += int64(n)
		}
		t.Logf("%d spans in %v, so all in %v; the busiest node does %.2f times the mean work and %.2f times the mean "+
			"traffic, the busiest disk %.2f times the mean seeks; the busiest shard averages %.0f commits/s",
			spans, took.Round(time.Millisecond), (took * time.Duration(l.fraction)).Round(time.Minute),
			overMean(work), overMean(traffic), overMean(seeks), float64(slices.Max(s.commits[:]))/took.Seconds())
		if took*time.Duration(l.fraction) > l.limit {
			t.Errorf("that is longer than %v", l.limit)
		}
		if overMean(work) > 2 || overMean(traffic) > 2 {
			t.Error("a node does more than twice the mean")
		}
		if n := int64(spans); commits != 2*n || s.listed != 2*spans || bytes != n*(dataBlocks+1)*blockSize {
			t.Errorf("%d commits, %d listings and %d bytes on disks", commits, s.listed, bytes)
		}
		for _, n := range s.leaders {
			if n.traffic != 0 {
				t.Errorf("%d bytes of blocks passed through a leader", n.traffic)
			}
		}
	})
}

func overMean(all []int64) float64 {
	var sum int64
	for _, x := range all {
		sum += x
	}
	return float64(slices.Max(all)) * float64(len(all)) / float64(sum)
}

// TestRebuildTime: a disk of 16 TB is rebuilt within an hour although one node leads the shard of all its files.
func TestRebuildTime(t *testing.T) {
	needs.Time(t)
	loss{disks: 1, shards: 1, fraction: 2000, limit: time.Hour}.check(t)
}
