package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// indexesTimeout is how long a node may take to report the indexes of its shards.
const indexesTimeout = time.Second

// accountVolumes sums the stored bytes of volumes until ctx ends with this node's leadership of the coordinator. Each
// leadership starts without totals, since those of an earlier one would be outdated.
func (n *Node) accountVolumes(ctx context.Context, c *cdc.CDC) {
	if !n.awaitServing(ctx) {
		return
	}
	a := usage.NewAccountant(usage.AccountantConfig{
		Client: n.client, Volumes: c.LocalVolumes, Indexes: n.shardIndexes, Logger: n.log,
	})
	n.tasks.volumes.Store(a)
	defer n.tasks.volumes.CompareAndSwap(a, nil)
	a.Run(ctx)
}

// shardIndexes asks the leaders of the shards for the last entry that changed each. That is one request for each node,
// and unlike a query it causes no traffic within the groups.
func (n *Node) shardIndexes(ctx context.Context) map[eggs.ShardID]uint64 {
	ctx, cancel := context.WithTimeout(ctx, indexesTimeout)
	defer cancel()
	indexes := make(map[eggs.ShardID]uint64, eggs.Shards)
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, node := range slices.Compact(slices.Sorted(slices.Values(n.replicas.Leaders()))) {
		if node == 0 {
			continue
		}
		all.Go(func() {
			st := &wire.NodeStatus{}
			if n.callNode(ctx, node, wire.MethodNodeStatus, &wire.GetNodeStatus{GroupsOnly: true}, st) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, g := range st.Groups {
				if g.State == "leader" && g.Group < eggs.Shards {
					indexes[eggs.ShardID(g.Group)] = max(indexes[eggs.ShardID(g.Group)], g.Changed)
				}
			}
		})
	}
	all.Wait()
	return indexes
}

// statVolume asks the leader of a root's shard for the volume's usage and limits. It returns nil for a removed volume.
func (n *Node) statVolume(ctx context.Context, id eggs.InodeID) (*wire.VolumeStatus, error) {
	answer, err := n.client.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()),
		Query: &wire.ShardQuery_StatVolumes{StatVolumes: &wire.StatVolumes{Ids: []uint64{uint64(id)}}},
	})
	if all := answer.GetStatVolumes().GetVolumes(); err == nil && len(all) > 0 {
		return all[0], nil
	}
	return nil, err
}

// localVolume returns what this node's replica of a root's shard knows about the volume, or nil.
func (r *replicas) localVolume(id eggs.InodeID) *wire.VolumeStatus {
	if shard := r.hosted(id.Shard()); shard != nil {
		return shard.LocalVolume(id)
	}
	return nil
}

// inVolume reports whether this node's replica of a directory's shard knows it to be in a volume.
func (r *replicas) inVolume(dir, volume eggs.InodeID) bool {
	shard := r.hosted(dir.Shard())
	return shard != nil && shard.InVolume(dir, volume)
}

// measureVolumes gives the metrics of all volumes if this node leads the coordinator, so one node exports them.
func (n *Node) measureVolumes(to metrics.Sink) {
	for _, v := range n.tasks.volumes.Load().Volumes() {
		id, path := eggs.InodeID(v.Id).String(), display.Line(string(v.Path))
		to.Value(metrics.VolumeBytes, float64(v.Bytes), id, path)
		to.Value(metrics.VolumeFiles, float64(v.Files), id, path)
		to.Value(metrics.VolumeStored, float64(v.Stored), id, path)
		limit := func(m *metrics.Metric, limit uint64) {
			if limit != 0 {
				to.Value(m, float64(limit), id, path)
			}
		}
		limit(metrics.VolumeBytesLimit, v.MaxBytes)
		limit(metrics.VolumeFilesLimit, v.MaxFiles)
		limit(metrics.VolumeStoredLimit, v.MaxStored)
	}
}
