package repair_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const (
	smallDiskBlocks = 20       // the capacity of a disk
	smallDiskBlock  = 32 << 10 // bytes: 64 KiB in two data blocks
)

// sampledDisks is a client.Router that reports the free space of six small disks as they were at the last sample.
type sampledDisks struct {
	*memcluster.World
	c *client.Client

	mu      sync.Mutex
	routes  *wire.Routes
	fullest int // the most blocks that a disk has had
}

func (s *sampledDisks) Routes() *wire.Routes {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.routes
}

func (s *sampledDisks) sample(context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.World.Routes()
	s.routes = &wire.Routes{
		Cluster: old.Cluster, Version: max(old.Version, s.routes.GetVersion()+1), Protocol: old.Protocol,
		Nodes: old.Nodes, Leaders: old.Leaders, Terms: old.Terms,
	}
	for _, d := range old.Disks {
		blocks := s.Disk(eggs.DiskID(d.Id)).Len()
		s.fullest = max(s.fullest, blocks)
		s.routes.Disks = append(s.routes.Disks, &wire.RouteDisk{
			Id: d.Id, Node: d.Node, Domain: d.Domain, Writable: true,
			Capacity: smallDiskBlocks * smallDiskBlock, Free: uint64(max(smallDiskBlocks-blocks, 0)) * smallDiskBlock,
		})
	}
}

// withSmallDisks calls f with files of one span of 2+4, so that each disk has one block of each.
func withSmallDisks(t *testing.T, files int, f func(*testing.T, *sampledDisks)) {
	bubble.Run(t, func(t *testing.T) {
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}
		w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(0, 0))
		setParity(t, c, eggs.Root, 2, 4)
		for i := range files {
			putBytes(t, c, fmt.Sprint(i), 2*smallDiskBlock)
		}
		s := &sampledDisks{World: w}
		s.sample(bg)
		var err error
		s.c, err = client.New(client.Options{Router: s, Key: w.Key, Network: w.Network})
		require.NoError(t, err)
		t.Cleanup(func() { s.c.Close() })
		background(t, func(ctx context.Context) { backoff.Every(ctx, 5*time.Second, s.sample) })
		f(t, s)
		if s.sample(bg); s.fullest >= smallDiskBlocks {
			t.Errorf("a disk for %d blocks has had %d", smallDiskBlocks, s.fullest)
		}
	})
}

// TestRewriteWaitsForCollector: a rewrite to a smaller layout filled disks that were 70 % full, because the old blocks
// were not erased yet. Without a collector it must end too.
func TestRewriteWaitsForCollector(t *testing.T) {
	withSmallDisks(t, 14, func(t *testing.T, s *sampledDisks) {
		setParity(t, s.c, eggs.Root, 2, 3)
		stats, failed := rewrite(t, repair.RewriteConfig{Client: s.c}, "/")
		if stats.Rewritten == 0 || stats.Failed == 0 {
			t.Errorf("without a collector: %+v", stats)
		}
		for path, err := range failed {
			wantFailed(t, map[string]error{path: err}, "eggs gc", path)
		}
		collected(t, s.c)
		s.sample(bg)
		background(t, gc.NewCollector(gc.Config{Client: s.c, Leads: func(id eggs.ShardID) bool {
			return id == eggs.Root.Shard()
		}}).Run)
		setParity(t, s.c, eggs.Root, 2, 2)
		if stats, failed = predictedRewrite(t, s.c, "/"); stats.Rewritten != 14 {
			t.Errorf("%+v, %v", stats, failed)
		}
	})
}

// TestRewriteWhileCollectionIsPaused: after a restore the dry run counted on old blocks that nobody erases.
func TestRewriteWhileCollectionIsPaused(t *testing.T) {
	withSmallDisks(t, 14, func(t *testing.T, s *sampledDisks) {
		setParity(t, s.c, eggs.Root, 4, 2)
		_, err := s.c.CDC(t.Context(), &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{
			RetireAfterNs: -time.Now().Add(time.Hour).UnixNano(),
		}}})
		require.NoError(t, err)
		_, failed := predictedRewrite(t, s.c, "/")
		wantFailed(t, map[string]error{"/0": failed["/0"]}, "until the restore is confirmed", "/0")
	})
}

// TestRewriteOfSparseFile: its zeros counted as if they took space, so every file that would grow was refused.
func TestRewriteOfSparseFile(t *testing.T) {
	withSmallDisks(t, 1, func(t *testing.T, s *sampledDisks) {
		memcluster.Put(t, s.c, eggs.Root, "sparse", 28*smallDiskBlock)
		setParity(t, s.c, eggs.Root, 1, 4)
		if stats, failed := rewrite(t, repair.RewriteConfig{Client: s.c, DryRun: true}, "/"); stats.Rewritten != 2 {
			t.Errorf("%+v, %v", stats, failed)
		}
	})
}

// TestRewriteComparesTotals: each span fitted, so the dry run promised a rewrite whose total did not.
func TestRewriteComparesTotals(t *testing.T) {
	withSmallDisks(t, 14, func(t *testing.T, s *sampledDisks) {
		setParity(t, s.c, eggs.Root, 1, 4) // 10 instead of 6 times the old block size
		stats, failed := predictedRewrite(t, s.c, "/")
		if stats.Failed != 14 {
			t.Errorf("%+v", stats)
		}
		wantFailed(t, map[string]error{"/0": failed["/0"]}, "need 4.4 MiB", "/0")
		if stats, failed = predictedRewrite(t, s.c, "/0"); stats.Rewritten != 1 {
			t.Errorf("one file: %+v, %v", stats, failed)
		}
	})
}
