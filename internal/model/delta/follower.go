package delta

import (
	"bytes"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Follower is the receiving end of consecutive subscriptions to the cluster map, at any nodes. The zero value has no
// map. It is not safe for concurrent use.
type Follower struct {
	version        uint64 // of the last frame of this subscription; 0 before the first
	layout         []byte // nil: no delta applies
	nodes          []*wire.RouteNode
	disks          []*wire.RouteDisk
	leaders, terms []uint64
}

// Subscribe returns the request for a new subscription, which replaces the last one.
func (f *Follower) Subscribe() *wire.WatchRoutes {
	f.version = 0
	return &wire.WatchRoutes{Deltas: true, Layout: f.layout}
}

// Apply takes a frame and returns the whole map. The caller may change its Leaders and Terms; its nodes and disks are
// shared with other maps. After an error, of Kind Corrupt, the subscription must end, and the next gets a whole map.
func (f *Follower) Apply(frame []byte) (*wire.Routes, error) {
	had := *f
	*f = Follower{}
	r := &wire.Routes{}
	if err := r.UnmarshalVT(frame); err != nil {
		return nil, &eggs.Error{Op: "delta.Apply", Kind: eggs.Corrupt, Err: err}
	}
	if r.Delta != nil && !had.complete(r) {
		return nil, errBase
	}
	*f = Follower{r.Version, r.Layout, r.Nodes, r.Disks, slices.Clone(r.Leaders), slices.Clone(r.Terms)}
	r.Layout, r.Delta = nil, nil
	return r, nil
}

// complete turns a delta into a whole map. It reports false if f is not its base.
func (f *Follower) complete(r *wire.Routes) bool {
	d := r.Delta
	if len(f.layout) == 0 || !bytes.Equal(d.BaseLayout, f.layout) || d.Base != f.version ||
		len(r.Leaders) != len(d.Groups) || len(r.Terms) != len(d.Groups) {
		return false
	}
	nodes, nodesFit := patch(f.nodes, d.NodeEdits, r.Nodes)
	disks, disksFit := patch(f.disks, d.DiskEdits, r.Disks)
	if !nodesFit || !disksFit || len(d.Free) > 0 && len(d.Free) != len(disks) {
		return false
	}
	for i, g := range d.Groups {
		if uint64(g) >= uint64(min(len(f.leaders), len(f.terms))) {
			return false
		}
		f.leaders[g], f.terms[g] = r.Leaders[i], r.Terms[i]
	}
	down := make([]bool, len(nodes))
	for _, i := range d.Down {
		if uint64(i) >= uint64(len(nodes)) {
			return false
		}
		down[i] = true
	}
	r.Leaders, r.Terms, r.Disks = f.leaders, f.terms, disks
	r.Nodes = replace(nodes, func(i int, n *wire.RouteNode) *wire.RouteNode {
		if n.Alive == down[i] {
			n = clone(n)
			n.Alive = !down[i]
		}
		return n
	})
	if len(d.Free) > 0 {
		r.Disks = replace(disks, func(i int, x *wire.RouteDisk) *wire.RouteDisk {
			if x.Free != d.Free[i] {
				x = clone(x)
				x.Free = d.Free[i]
			}
			return x
		})
	}
	return true
}

// replace maps a list, and returns the list itself if no entry changes.
func replace[T comparable](list []T, with func(int, T) T) []T {
	out, copied := list, false
	for i, x := range list {
		if y := with(i, x); y != x {
			if !copied {
				out, copied = slices.Clone(list), true
			}
			out[i] = y
		}
	}
	return out
}
