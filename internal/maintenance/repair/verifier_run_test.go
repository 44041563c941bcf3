package repair_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const checkTime = 10 * time.Millisecond

// checkedDisks is the client of a simulation whose disks take checkTime for a check. Every second one is a hard disk.
type checkedDisks struct {
	*simNode
	hanging, corrupt uint64 // disks, or 0
	inFlight, checks map[uint64]int
}

func newCheckedDisks(t *testing.T, disksEach int) *checkedDisks {
	s := newSimulation(t, smallNodes, disksEach, 1, nil)
	for _, d := range s.routes.Disks {
		d.Seeks = d.Id%2 == 0
	}
	return &checkedDisks{simNode: s.leaders[0], inFlight: map[uint64]int{}, checks: map[uint64]int{}}
}

func (c *checkedDisks) Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error) {
	if q.GetListFiles() == nil {
		return c.simNode.Query(ctx, q)
	}
	files := &wire.Files{End: true}
	for id := range c.s.files {
		if uint32(id.Shard()) == q.Shard {
			files.Ids = append(files.Ids, uint64(id))
		}
	}
	return &wire.ShardAnswer{Answer: &wire.ShardAnswer_ListFiles{ListFiles: files}}, nil
}

func (c *checkedDisks) BlockSpans(context.Context, eggs.InodeID, int64) ([]*client.BlockSpan, int64, error) {
	return nil, 0, eggs.E("test", eggs.Timeout, "")
}

func (c *checkedDisks) CheckBlock(ctx context.Context, b *wire.Certificate) error {
	c.s.mu.Lock()
	c.checks[b.Disk]++
	c.inFlight[b.Disk]++
	yields := blockio.PriorityOf(ctx) != wire.BlockRequest_CLIENT
	if c.inFlight[b.Disk] > 1 || yields != (b.Disk%2 == 0) {
		c.s.t.Errorf("disk %d has %d checks; behind clients: %v", b.Disk, c.inFlight[b.Disk], yields)
	}
	c.s.mu.Unlock()
	if b.Disk == c.hanging {
		<-ctx.Done()
	}
	time.Sleep(checkTime)
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.inFlight[b.Disk]--
	if b.Disk == c.corrupt {
		return eggs.E("test", eggs.Corrupt, "")
	}
	return nil
}

// TestScrubUsesAllDisks: with 300 disks, a scrub takes little longer than the checks of its fullest disk. It used to
// check one block at a time.
func TestScrubUsesAllDisks(t *testing.T) {
	const spans = 400
	for _, files := range []int{1, spans} {
		synctest.Test(t, func(t *testing.T) {
			c := newCheckedDisks(t, 15)
			for i := range files {
				c.s.addFile(eggs.ShardID(i), spans/files, 0)
			}
			v, begin := repair.NewVerifier(c, repair.VerifierConfig{Rate: -1}), time.Now()
			require.NoError(t, v.All(bg))
			most := 0
			for _, n := range c.checks {
				most = max(most, n)
			}
			if took := time.Since(begin); took > time.Duration(most+2)*checkTime {
				t.Errorf("%d files took %v; the fullest disk has %d blocks", files, took, most)
			}
			if st := v.Stats(); st.Files != uint64(files) || st.Blocks != spans*spanBlocks {
				t.Errorf("%d files: %+v", files, st)
			}
		})
	}
}

// TestScrubQueueIsBounded: checks do not pile up behind a disk that hangs, and an unfinished file is not counted.
func TestScrubQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 64 * smallNodes
		c := newCheckedDisks(t, 1)
		c.hanging = 1
		c.s.addFile(0, window+50, 0, c.hanging)
		ctx, cancel := context.WithTimeout(bg, time.Hour)
		defer cancel()
		v := repair.NewVerifier(c, repair.VerifierConfig{Rate: -1})
		err := v.All(ctx)
		if st := v.Stats(); !errors.Is(err, eggs.Canceled) || st.Files != 0 || st.Blocks > window*(spanBlocks-1) {
			t.Errorf("%+v, %v", st, err)
		}
	})
}

// TestScrubFailsWithItsShard: if the shard can't confirm a bad block, the scrub fails although all files are listed.
func TestScrubFailsWithItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCheckedDisks(t, 1)
		c.corrupt = 1
		c.s.addFile(0, 3, 0, c.corrupt)
		if err := repair.NewVerifier(c, repair.VerifierConfig{Rate: -1}).All(bg); !errors.Is(err, eggs.Timeout) {
			t.Error(err)
		}
	})
}
