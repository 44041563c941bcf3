package scrub

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/wire"
)

// The simulated spinning disk and its blocks.
const (
	seekTime     = 8 * time.Millisecond
	diskSpeed    = 200e6 // bytes/s
	largeBlock   = 32 << 20 / 10
	smallBlock   = 110_000
	namesPerSeek = 128 // of a directory or an index, as if no two of their pages were adjacent
	busyClients  = 4   // each always has a random read of 1 MiB in progress
)

// spindle is a disk that serves requests in order of arrival, and counts the scrub's. It holds one in scale of the
// blocks of a large disk, and reports the usage of all, so that the scrub has the real rate.
type spindle struct {
	large, scale int64 // of each 8 blocks, large ones are large
	perShard     int64

	seeks, bytes, verified atomic.Int64

	mu      sync.Mutex
	free    time.Time
	saved   []byte
	crashed bool
}

func (d *spindle) access(bytes int64) {
	d.mu.Lock()
	if d.free.Before(time.Now()) {
		d.free = time.Now()
	}
	d.free = d.free.Add(seekTime + time.Duration(float64(bytes)/diskSpeed*float64(time.Second)))
	done := d.free
	d.mu.Unlock()
	time.Sleep(time.Until(done))
}

func (d *spindle) do(c diskqueue.Cost) {
	d.seeks.Add(c.Seeks)
	d.bytes.Add(c.Bytes)
	for range c.Seeks {
		d.access(c.Bytes / c.Seeks)
	}
}

func (d *spindle) List(shard eggs.ShardID) (ids []eggs.BlockID, _ error) {
	d.do(diskqueue.Cost{Seeks: d.perShard / namesPerSeek})
	for n := range d.perShard {
		ids = append(ids, eggs.MakeBlockID(shard, uint64(n+1)))
	}
	return ids, nil
}

func (d *spindle) Stat(id eggs.BlockID) (uint32, diskqueue.Cost, error) {
	size := int64(smallBlock)
	if int64(id>>8+id)%8 < d.large {
		size = largeBlock
	}
	return uint32(size), diskqueue.Cost{Bytes: size, Seeks: diskqueue.CostOf(size, size).Seeks}, nil
}

func (d *spindle) Verify(_ eggs.BlockID, size uint32) error {
	d.do(diskqueue.CostOf(int64(size), int64(size)))
	d.verified.Add(1)
	return nil
}

func (d *spindle) Losses() func() { return nil }

func (d *spindle) Usage() Usage {
	n := d.perShard * eggs.Shards * d.scale / 8
	return Usage{Spinning: true, Disks: 36, Cost: diskqueue.Cost{
		Bytes: n * (d.large*largeBlock + (8-d.large)*smallBlock), Seeks: n * (8 + d.large),
	}}
}

func (d *spindle) Load() ([]byte, error) {
	if d.saved == nil {
		return nil, eggs.NotExist
	}
	return d.saved, nil
}

func (d *spindle) Save(b []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.crashed {
		d.saved = b
	}
	return nil
}

func (d *spindle) crash(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashed = on
}

func (d *spindle) Query(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error) {
	page := &wire.DiskBlocks{End: true, NextBlock: 1 << 62, Omitted: uint64(d.perShard)}
	return &wire.ShardAnswer{Answer: &wire.ShardAnswer_BlocksOnDisk{BlocksOnDisk: page}}, nil
}

func (d *spindle) Shard(context.Context, eggs.ShardID, ...*wire.Verb) (*wire.ShardReply, error) {
	return nil, eggs.Invalid
}

// simulatePass returns how long one pass over a spinning disk takes that clients keep busy. large of each 8 blocks have
// 3.2 MiB, the others 110 KB. One in about scale blocks is read. The node is restarted once, and crashes once.
func simulatePass(t *testing.T, used, large, scale int64) (pass time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		all := 8 * used / (large*largeBlock + (8-large)*smallBlock)
		d := &spindle{large: large, perShard: all / scale / eggs.Shards}
		blocks := d.perShard * eggs.Shards
		d.scale = (all + blocks - 1) / blocks
		q, begin := diskqueue.New(), time.Now()
		var done atomic.Bool
		var clients sync.WaitGroup
		for range busyClients {
			clients.Go(func() {
				for !done.Load() {
					q.Begin(diskqueue.Client)
					d.access(mib)
					q.End(diskqueue.Client)
				}
			})
		}
		const starts = 3
		for i := int64(1); i <= starts; i++ {
			s, stop := start(Config{Disk: d, Shards: d, Queue: q})
			for s.Stats().Passes == 0 && (i == starts || d.verified.Load() < blocks*i/starts) {
				time.Sleep(time.Second)
			}
			d.crash(i == 2)
			stop()
			d.crash(false)
		}
		reading := time.Since(begin) - starts*retryPause
		done.Store(true)
		clients.Wait()

		// The pauses and the repeated blocks of the restarts do not grow with the disk.
		perBlock, repeated := reading/time.Duration(d.verified.Load()), d.verified.Load()-blocks
		if repeated < 0 || time.Duration(repeated)*perBlock > saveEvery+time.Minute {
			t.Errorf("%d reads for %d blocks", d.verified.Load(), blocks)
		}
		pass = perBlock*time.Duration(blocks*d.scale) + starts*retryPause + saveEvery
		busy := time.Duration(d.seeks.Load())*seekTime + time.Duration(float64(d.bytes.Load())/diskSpeed*1e9)
		t.Logf("%d TB in %.1f million blocks, 1/%d of them simulated: %.1f days, %.0f %% of the disk's time, "+
			"%.2f seeks a block", used/1e12, float64(all)/1e6, d.scale, pass.Hours()/24,
			100*busy.Seconds()/reading.Seconds(), float64(d.seeks.Load())/float64(d.verified.Load()))
		if busy > reading/3 {
			t.Errorf("the scrub took %v of %v from the clients", busy, reading)
		}
	})
	return pass
}

func checkPass(t *testing.T, used, scale int64) {
	if pass := simulatePass(t, used, 3, scale); pass > 30*day {
		t.Errorf("a pass over %d TB takes %v", used/1e12, pass)
	}
}

// TestPassUnderLoad: a pass over a spinning disk of a large cluster ends within 30 days, though clients never leave it
// idle and its node restarts.
func TestPassUnderLoad(t *testing.T) { checkPass(t, 16e12, 3000) }
