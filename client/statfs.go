package client

import (
	"context"

	"eggsfs/eggs"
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
	k := eggs.SpanClass{Parity: eggs.Parity{D: 1}}
	if n := len(p.Span); n > 0 && p.Span[n-1].Parity.D > 0 {
		k = p.Span[n-1]
	}
	s := StatFS{Expansion: float64(k.Parity.Blocks()) / float64(k.Parity.D)}
	routes := c.rpc.Map().Routes
	for _, d := range routes.Disks {
		if d.Node != 0 {
			s.Capacity += int64(d.Capacity)
		}
	}
	o := c.outlooks.Get(routes, k)
	s.Free = int64(float64(o.Fits) * s.Expansion)
	s.Unsafe = max(0, s.Free-int64(float64(o.Available)*s.Expansion))
	return s, nil
}

// Available returns the bytes of large files that still fit, without those of Unsafe.
func (s StatFS) Available() int64 { return int64(float64(s.Free-s.Unsafe) / max(s.Expansion, 1)) }
