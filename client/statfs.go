package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

// StatFS returns the capacity and the free space. A span needs distinct disks, so free space on one disk does not count
// if the others are full.
func (c *Client) StatFS(ctx context.Context) (StatFS, error) { return c.StatFSIn(ctx, c.root) }

// StatFSIn is StatFS for the span policy of a directory. It does not consider quotas.
func (c *Client) StatFSIn(ctx context.Context, dir eggs.InodeID) (StatFS, error) {
	p, err := c.Policies(ctx, dir)
	if err != nil {
		return StatFS{}, err
	}
	s := StatFS{Expansion: 1}
	k, class := eggs.Parity{D: 1}, uint8(0)
	if n := len(p.Span); n > 0 && p.Span[n-1].Parity.D > 0 {
		k, class = p.Span[n-1].Parity, p.Span[n-1].Class
		s.Expansion = float64(k.Blocks()) / float64(k.D)
	}
	cluster := c.rpc.Map()
	var free []float64
	for _, d := range cluster.Routes.Disks {
		if d.Node == 0 {
			continue
		}
		s.Capacity += int64(d.Capacity)
		if class != 0 && d.Class != uint32(class) {
			continue
		}
		if n := cluster.Node(eggs.NodeID(d.Node)); d.Writable && (n == nil || n.Alive) {
			free = append(free, float64(d.Free))
		}
	}
	s.Free = int64(erasure.Capacity(free, k) * s.Expansion)
	return s, nil
}
