package clusterfacts

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Disk returns a disk's record, nil when there is none.
func Disk(f *wire.Facts, id uint64) *wire.DiskFact {
	for _, d := range f.GetDisks() {
		if d.Id == id {
			return d
		}
	}
	return nil
}

// Node returns a node's record, nil when there is none.
func Node(f *wire.Facts, id eggs.NodeID) *wire.NodeFact {
	for _, x := range f.GetNodes() {
		if x.Id == uint64(id) {
			return x
		}
	}
	return nil
}

// Group returns a group's record as it is now, nil when there is none.
func Group(f *wire.Facts, group uint32) *wire.PutReplicas {
	i, ok := slices.BinarySearchFunc(f.GetGroups(), group, func(g *wire.PutReplicas, id uint32) int {
		return int(g.Group) - int(id)
	})
	if !ok {
		return nil
	}
	return f.Groups[i]
}

// Names reports whether a group's record names a node.
func Names(g *wire.PutReplicas, node uint64) bool {
	return slices.Contains(g.Voters, node) || slices.Contains(g.Learners, node) || slices.Contains(g.Leaving, node)
}

// CountReplicas counts the groups whose record names a node.
func CountReplicas(f *wire.Facts, node uint64) (count int) {
	for _, g := range f.GetGroups() {
		if Names(g, node) {
			count++
		}
	}
	return count
}
