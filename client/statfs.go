package client

import (
	"context"
	"math"

	"eggsfs/eggs"
)

// StatFS returns the capacity and the free space. A span needs distinct disks, so free space on one disk does not count
// if the others are full.
func (c *Client) StatFS(ctx context.Context) (StatFS, error) { return c.StatFSIn(ctx, eggs.Root) }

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
	s.Free = int64(writable(free, k) * s.Expansion)
	return s, nil
}

// writable returns how many bytes of data fit on disks with the given free space. Spans have full width while enough
// disks have free space, and are narrower after that.
func writable(free []float64, k eggs.Parity) (data float64) {
	for {
		left := 0
		for _, f := range free {
			if f >= 1 {
				left++
			}
		}
		now, ok := k.Fit(left)
		if !ok {
			return data
		}
		each := perDisk(free, now.Blocks())
		data += each * float64(now.D)
		for i, f := range free {
			free[i] = max(0, f-each)
		}
	}
}

// perDisk returns the most bytes that one disk gets if each span has that many blocks on distinct disks.
func perDisk(free []float64, blocks int) float64 {
	low, high := 0.0, 0.0
	for _, f := range free {
		high += f / float64(blocks)
	}
	for range 64 { // bisection steps: more than a float has digits
		mid := (low + high) / 2
		sum := 0.0
		for _, f := range free {
			sum += math.Min(f, mid)
		}
		if sum >= mid*float64(blocks)*(1-1e-12) { // a sum is rounded more often than a product
			low = mid
		} else {
			high = mid
		}
	}
	return high
}
