package gc_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// slowErases takes a second for each erase, and counts those that a disk gets at the same instant.
type slowErases struct {
	blocks.Operator
	silent uint64 // a disk that does not answer, or 0

	mu     sync.Mutex
	groups map[uint64]map[time.Time]int
}

func (c *slowErases) EraseBlock(ctx context.Context, cert *wire.Certificate) (*wire.Proof, error) {
	c.mu.Lock()
	if c.groups[cert.Disk] == nil {
		c.groups[cert.Disk] = map[time.Time]int{}
	}
	c.groups[cert.Disk][time.Now()]++
	c.mu.Unlock()
	time.Sleep(time.Second)
	if cert.Disk == c.silent {
		return nil, eggs.E("test", eggs.Unavailable, "")
	}
	return c.Operator.EraseBlock(ctx, cert)
}

const deletedFiles = 32

// withDeletedFiles calls f with six hard disks, and deleted files in several shards. Each span has a block on every
// disk. One file has two spans, and the others one.
func withDeletedFiles(t *testing.T, f func(*testing.T, *memcluster.World, *slowErases)) {
	needs.Time(t)
	bubble.Run(t, func(t *testing.T) {
		w, c := memcluster.NewWithPolicy(t, memcluster.Config{
			Network: memnet.New(1).Host("127.0.0.1"), Nodes: 3, Disks: 2, Class: eggs.ClassHDD,
		}, memcluster.Policy(0, 0))
		dir, size := eggs.Root, 128<<10
		for i := range deletedFiles {
			if i%6 == 0 {
				memcluster.Apart(t, c, dir)
				dir = memcluster.Mkdir(t, c, eggs.Root, fmt.Sprint(i))
			}
			memcluster.Put(t, c, dir, "f", size)
			require.NoError(t, c.Unlink(bg, dir, "f", 0))
			size = 32 << 10
		}
		time.Sleep(time.Second)
		f(t, w, &slowErases{Operator: blocks.New(c), groups: map[uint64]map[time.Time]int{}})
	})
}

// TestErasesGoTogether: a hard disk gets its erases in full groups, whichever shards have the files.
func TestErasesGoTogether(t *testing.T) {
	for name, collect := range map[string]func(*gc.Collector) (gc.Report, error){
		"rounds": func(g *gc.Collector) (gc.Report, error) { return g.CollectAll(bg) },
		"purge":  func(g *gc.Collector) (gc.Report, error) { return g.CollectNow(bg, 0, "") },
	} {
		withDeletedFiles(t, func(t *testing.T, w *memcluster.World, c *slowErases) {
			blocks := w.Blocks()
			r, err := collect(newCollector(c))
			require.NoError(t, err)
			if r.Files != deletedFiles || r.Blocks != blocks || w.Blocks() != 0 {
				t.Errorf("%s: %v; %d of %d blocks are left", name, r, w.Blocks(), blocks)
			}
			for disk, groups := range c.groups {
				if len(groups) != 3 { // 16, 16, and the second span
					t.Errorf("%s: disk %x got the groups %v", name, disk, groups)
				}
			}
		})
	}
}

// TestBatchSkipsSilentDisk: a batch waits only once for a disk that does not answer. Its blocks stay until it is back.
func TestBatchSkipsSilentDisk(t *testing.T) {
	withDeletedFiles(t, func(t *testing.T, w *memcluster.World, c *slowErases) {
		c.silent = uint64(w.Disks()[0].ID)
		r, _ := newCollector(c).CollectDir(bg, eggs.Root)
		if r.Deferred != deletedFiles+1 || r.Files != deletedFiles || len(c.groups[c.silent]) != 1 {
			t.Errorf("%v; the disk got the groups %v", r, c.groups[c.silent])
		}
		c.silent = 0
		if r := collectAll(t, newCollector(c)); r.Blocks != deletedFiles+1 || w.Blocks() != 0 {
			t.Errorf("%v; %d blocks are left", r, w.Blocks())
		}
	})
}
