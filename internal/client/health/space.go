package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// LowSpacePercent is how full disks are when the status warns. It leaves time to free space or to buy disks.
const LowSpacePercent = 85

// Fill returns how full something is, in per cent.
func Fill(free, capacity uint64) int {
	if capacity == 0 {
		return 0
	}
	return int(100 * float64(capacity-min(free, capacity)) / float64(capacity))
}

// ClassSpace is the space on the served disks of one storage class.
type ClassSpace struct {
	Class          uint32
	Name           string // "disks", or "hdd disks" if there are several classes
	Free, Capacity uint64
	Fills          []int // of each disk, in per cent, ascending
}

// SpaceByClass sums the disks that the nodes serve. Retired disks report no capacity.
func SpaceByClass(nodes []*wire.NodeStatus) (all []ClassSpace) {
	classes := map[uint32]ClassSpace{}
	for _, n := range nodes {
		for _, d := range n.Disks {
			if d.Error != "" || d.Capacity == 0 {
				continue
			}
			c := classes[d.Class]
			c.Free += d.Free
			c.Capacity += d.Capacity
			c.Fills = append(c.Fills, Fill(d.Free, d.Capacity))
			classes[d.Class] = c
		}
	}
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		c := classes[class]
		c.Class = class
		switch {
		case len(classes) == 1:
			c.Name = "disks"
		case uint8(class) == eggs.ClassAny:
			c.Name = "disks without a class"
		default:
			c.Name = display.Class(class) + " disks"
		}
		slices.Sort(c.Fills)
		all = append(all, c)
	}
	return all
}

// writableSpace is SpaceByClass without the disks whose free space cannot be used. One that drains gains as much as the
// others lose.
func (e *diagnosis) writableSpace() []ClassSpace {
	writable, partly := &wire.NodeStatus{}, map[uint32]bool{}
	for f, state := range e.diskStates(eggs.SpanClass{Class: eggs.ClassAny}) {
		switch d := e.served[f.Id]; {
		case state == diskClosed || state == diskReadOnly:
			partly[d.Class] = true
		case d != nil:
			writable.Disks = append(writable.Disks, d)
		}
	}
	classes := SpaceByClass([]*wire.NodeStatus{writable})
	for i, c := range classes {
		if partly[c.Class] {
			classes[i].Name = "writable " + c.Name
		}
	}
	return classes
}

// lowSpace warns of storage classes that are nearly full.
func (e *diagnosis) lowSpace() {
	const action = "'eggs du --retained /' shows what can be freed"
	classes := e.writableSpace()
	for _, c := range classes {
		key := problemKey{CodeLowSpace, display.Class(c.Class)}
		roomy, _ := slices.BinarySearch(c.Fills, LowSpacePercent)
		if fill := Fill(c.Free, c.Capacity); fill >= LowSpacePercent {
			e.warn(key, action, fmt.Sprintf("the %s are %d %% full", c.Name, fill))
		} else if parity, short := e.soonTooFewDisks(c.Class, classes); short && roomy < len(c.Fills) {
			e.warn(key, action, fmt.Sprintf("%d of the %d %s are at least %d %% full, and %s needs %d with free space",
				len(c.Fills)-roomy, len(c.Fills), c.Name, LowSpacePercent, parity, parity.Blocks()))
		} else if node, short := e.lacksSpaceToRebuild(c.Class); short {
			e.warn(key, action, fmt.Sprintf("the %s are %d %% full, which leaves too little space to rebuild the "+
				"blocks of node %s if it is lost", c.Name, fill, display.ShortID(node)))
		}
	}
}

// lacksSpaceToRebuild returns the node with most bytes of a class, and whether repair would run out of space without
// it. If the other nodes are too few to spread a span, only its first parity block counts. If they have too few disks
// for that, no free space would help.
func (e *diagnosis) lacksSpaceToRebuild(class uint32) (node uint64, short bool) {
	used := map[uint64]uint64{}
	var open []*wire.DiskStatus
	for f, state := range e.diskStates(eggs.SpanClass{Class: eggs.ClassAny}) {
		d := e.served[f.Id]
		if d == nil || d.Device == "" { // its space is unknown, or it is simulated
			return 0, false
		}
		if d.Class == class {
			used[d.Node] += d.Capacity - min(d.Free, d.Capacity)
		}
		// Blocks of flash are rebuilt on other disks if need be.
		if state != diskClosed && state != diskReadOnly && (d.Class == class || uint8(class) == eggs.ClassFlash) {
			open = append(open, d)
		}
	}
	policy := e.spanPolicy()
	if len(used) < 3 || len(policy) == 0 {
		return 0, false
	}
	nodes := slices.Sorted(maps.Keys(used))
	node = slices.MaxFunc(nodes, func(a, b uint64) int { return cmp.Compare(used[a], used[b]) })
	parity := policy[len(policy)-1].Parity
	need, parts := used[node], uint64(1)
	if (len(used)-1)*int(parity.P) < parity.Blocks() {
		need, parts = need/uint64(max(parity.P, 1)), 2
	}
	disks, spare := 0, uint64(0)
	for _, d := range open {
		if d.Node != node {
			disks, spare = disks+1, spare+d.Free-min(d.Free, d.Headroom/parts)
		}
	}
	return node, disks > int(parity.D) && spare < need
}

// soonTooFewDisks returns a layout that may use a class, and needs disks that are nearly full. With disks of different
// sizes, that happens long before their sum is full.
func (e *diagnosis) soonTooFewDisks(class uint32, classes []ClassSpace) (_ eggs.Parity, found bool) {
	for _, k := range slices.Backward(e.spanPolicy()) {
		uses := func(class uint32) bool { return k.Class == eggs.ClassAny || k.Class == uint8(class) }
		roomy := 0
		for _, c := range classes {
			if n, _ := slices.BinarySearch(c.Fills, LowSpacePercent); uses(c.Class) {
				roomy += n
			}
		}
		if uses(class) && roomy < k.Parity.Blocks() {
			return k.Parity, true
		}
	}
	return eggs.Parity{}, false
}

func (e *diagnosis) smallFilesInBlocks() {
	if n := len(e.Map.GetLowSpace()); n > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("new small files of %s are stored in blocks, which is slower, because "+
			"data directories are low on space", display.Count(n, "shard")))
	}
}
