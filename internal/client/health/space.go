package health

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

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

	// Only SpaceOf sets these.
	Unusable uint64 // the part of Free that can't be used safely
	AddTo    string // where more disks raise the rest
	WarnAt   int    // the fill in per cent at which the warning low-space is expected to begin
}

// SpaceOf returns the space of each storage class.
func SpaceOf(in Input) []ClassSpace {
	e := &diagnosis{Input: in}
	e.index()
	left := map[uint32]float64{}
	for _, c := range e.writableSpace() {
		left[c.Class] = math.Inf(1)
		for _, limit := range e.spaceLimits(c) {
			left[c.Class] = min(left[c.Class], limit.left)
		}
	}
	all := spaceByClass(in.Nodes)
	for i := range all {
		c, o := &all[i], e.outlooks[all[i].Class]
		c.Unusable, c.AddTo = min(o.Unusable(), c.Free), WhereToAdd(in.Map, o.Space, 0)
		usedThen := max(0, float64(c.Capacity)-float64(c.Free)+left[c.Class])
		c.WarnAt = int(math.Round(100 * usedThen / float64(c.Capacity)))
	}
	return all
}

// spaceByClass sums the disks that the nodes serve. Retired disks report no capacity.
func spaceByClass(nodes []*wire.NodeStatus) (all []ClassSpace) {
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

// writableSpace is spaceByClass without the disks whose free space cannot be used. One that drains gains as much as the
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
	classes := spaceByClass([]*wire.NodeStatus{writable})
	for i, c := range classes {
		if partly[c.Class] {
			classes[i].Name = "writable " + c.Name
		}
	}
	return classes
}

// spaceLimit is one reason for the warning low-space.
type spaceLimit struct {
	left float64 // bytes that the disks can take before the warning begins; not positive once it has
	what string
}

// untilLow returns the bytes that some space can take before it is metrics.LowSpacePercent full.
func untilLow(free, capacity uint64) float64 {
	return float64(free) - float64(capacity)*(100-metrics.LowSpacePercent)/100
}

// spaceLimits returns what limits the writable disks of a storage class.
func (e *diagnosis) spaceLimits(c ClassSpace) []spaceLimit {
	full := fmt.Sprintf("the %s are %d %% full", c.Name, Fill(c.Free, c.Capacity))
	all := []spaceLimit{{untilLow(c.Free, c.Capacity), full}}
	if o, ok := e.outlooks[c.Class]; ok && o.Layout.Blocks() > 0 {
		more := o.Wide / uint64(o.Layout.Blocks()) * uint64(o.Layout.D)
		what := fmt.Sprintf("%s, but only %s more fit in files of %s", full, humanize.IBytes(more), o.Layout)
		if o.IsSafe {
			what += " that survive the loss of a " + domainKind(e.Map)
		}
		all = append(all, spaceLimit{untilLow(o.Wide, o.Used+o.Wide), what})
	}
	if node, left, ok := e.spaceToRebuild(c); ok {
		all = append(all, spaceLimit{left, fmt.Sprintf("%s, which leaves too little space to rebuild the blocks of "+
			"node %s if it is lost", full, display.ShortID(node))})
	}
	return all
}

// lowSpace warns of storage classes that are nearly full.
func (e *diagnosis) lowSpace() {
	for _, c := range e.writableSpace() {
		for _, limit := range e.spaceLimits(c) {
			if limit.left <= 0 {
				e.warn(problemKey{CodeLowSpace, display.Class(c.Class)},
					e.addDisks(c.Class)+", or see with 'eggs du --retained /' what can be freed", limit.what)
			}
		}
	}
}

// spaceToRebuild returns the node with most bytes of a class, and the bytes that the class can take before repair would
// run out of space without that node. If the other nodes are too few to spread a span, only its first parity block
// counts. If they have too few disks for that, no free space would help, and ok is false.
func (e *diagnosis) spaceToRebuild(c ClassSpace) (node uint64, left float64, ok bool) {
	used, capacity := map[uint64]uint64{}, map[uint64]uint64{}
	var open []*wire.DiskStatus
	for f, state := range e.diskStates(eggs.SpanClass{Class: eggs.ClassAny}) {
		d := e.served[f.Id]
		if d == nil || d.Device == "" { // its space is unknown, or it is simulated
			return 0, 0, false
		}
		if d.Class == c.Class {
			used[d.Node] += d.Capacity - min(d.Free, d.Capacity)
			capacity[d.Node] += d.Capacity
		}
		// Blocks of flash are rebuilt on other disks if need be.
		if state != diskClosed && state != diskReadOnly && (d.Class == c.Class || uint8(c.Class) == eggs.ClassFlash) {
			open = append(open, d)
		}
	}
	policy := e.spanPolicy()
	if len(used) < 3 || len(policy) == 0 {
		return 0, 0, false
	}
	nodes := slices.Sorted(maps.Keys(used))
	node = slices.MaxFunc(nodes, func(a, b uint64) int { return cmp.Compare(used[a], used[b]) })
	parity := policy[len(policy)-1].Parity
	rebuilt, parts := 1.0, uint64(1) // the share of the node's bytes, and the parts of the headroom
	if (len(used)-1)*int(parity.P) < parity.Blocks() {
		rebuilt, parts = 1/float64(max(parity.P, 1)), 2
	}
	disks, spare := 0, uint64(0)
	for _, d := range open {
		if d.Node != node {
			disks, spare = disks+1, spare+d.Free-min(d.Free, d.Headroom/parts)
		}
	}
	// The node gets a share of each new byte, at most P blocks of a span. The rest comes out of the spare space.
	share := min(float64(capacity[node])/float64(c.Capacity), float64(max(parity.P, 1))/float64(parity.Blocks()))
	left = (float64(spare) - rebuilt*float64(used[node]) + 1) / (rebuilt*share + 1 - share)
	return node, left, disks > int(parity.D)
}

func (e *diagnosis) smallFilesInBlocks() {
	if n := len(e.Map.GetLowSpace()); n > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("new small files of %s are stored in blocks, which is slower, because "+
			"data directories are low on space", display.Count(n, "shard")))
	}
}
