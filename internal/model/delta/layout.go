package delta

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"eggsfs/wire"
)

// layout is the part of a cluster map that rarely changes, and on which all nodes agree. It is immutable.
type layout struct {
	cluster      uint64
	groups       [2]int // lengths of Leaders and Terms
	nodes, disks []entry
	digest       []byte
}

// entry is a node without Alive, or a disk without Free.
type entry struct {
	id      uint64
	encoded string
}

func nodeEntry(n *wire.RouteNode) entry {
	n = clone(n)
	n.Alive = false
	return entry{n.Id, string(encode(n))}
}

func diskEntry(d *wire.RouteDisk) entry {
	d = clone(d)
	d.Free = 0
	return entry{d.Id, string(encode(d))}
}

// next returns the layout of r, which is l itself if that has not changed. l is the layout of old.
func (l *layout) next(old, r *wire.Routes) *layout {
	nodes, sameNodes := entries(l.nodes, old.Nodes, r.Nodes, nodeEntry)
	disks, sameDisks := entries(l.disks, old.Disks, r.Disks, diskEntry)
	groups := [2]int{len(r.Leaders), len(r.Terms)}
	if sameNodes && sameDisks && l.cluster == r.Cluster && l.groups == groups && l.digest != nil {
		return l
	}
	sum := sha256.New()
	var b []byte
	for _, n := range []uint64{r.Cluster, uint64(groups[0]), uint64(groups[1]), uint64(len(nodes))} {
		sum.Write(binary.AppendUvarint(b[:0], n))
	}
	for _, e := range slices.Concat(nodes, disks) {
		b = append(binary.AppendUvarint(b[:0], uint64(len(e.encoded))), e.encoded...)
		sum.Write(b)
	}
	return &layout{cluster: r.Cluster, groups: groups, nodes: nodes, disks: disks, digest: sum.Sum(nil)[:digestBytes]}
}

// entries returns the entries of now, and whether they are those of old, which had has. It encodes only the messages
// that the two lists do not share at the same position.
func entries[T comparable](had []entry, old, now []T, entryOf func(T) entry) (has []entry, same bool) {
	has, same = had, len(old) == len(now)
	if !same {
		has = make([]entry, len(now))
		copy(has, had)
	}
	for i, x := range now {
		if i < len(old) && old[i] == x {
			continue
		}
		e := entryOf(x)
		if same && e != has[i] {
			has, same = slices.Clone(had), false
		}
		if !same {
			has[i] = e
		}
	}
	return has, same
}

func diffEntries(old, now []entry) (edits []uint32, inserted []int) {
	return diff(old, now, func(e entry) uint64 { return e.id }, func(a, b entry) bool { return a == b })
}
