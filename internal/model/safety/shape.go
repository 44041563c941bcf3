package safety

import "eggsfs/eggs"

// Place is where a disk is.
type Place struct {
	Node   eggs.NodeID // 0: unknown; it is assumed to share its node and its domain with no other disk
	Domain uint64      // a digest of its failure domain; 0: the node is a domain of its own
}

// Shape has all that decides whether a span could be wider or better spread on given disks. Shards index spans by it,
// so a change of the disks is judged once for each shape instead of each span. Shards store the bits: 8 for the storage
// class, and 6 each for Want, Blocks, PerDomain and PerNode.
//
// A span that is as wide as its policy and has each block in another failure domain has shape 0, and is not indexed.
type Shape uint32

const shapeBits = 6

// ShapeOf returns the shape of a span whose blocks are at places. want is the number of blocks of its policy if the
// span is narrower, and otherwise 0.
func ShapeOf(class uint8, want int, places []Place) Shape {
	perDomain, perNode := 1, 1
	for i, p := range places {
		inDomain, onNode := 1, 1
		for _, q := range places[:i] {
			switch {
			case p.Node == 0:
			case p.Node == q.Node:
				inDomain, onNode = inDomain+1, onNode+1
			case p.Domain != 0 && p.Domain == q.Domain:
				inDomain++
			}
		}
		perDomain, perNode = max(perDomain, inDomain), max(perNode, onNode)
	}
	if want == 0 && perDomain == 1 {
		return 0
	}
	s := Shape(class)
	for _, n := range [...]int{want, len(places), perDomain, perNode} {
		s = s<<shapeBits | Shape(min(n, 1<<shapeBits-1))
	}
	return s
}

func (s Shape) field(i int) int { return int(s >> (i * shapeBits) & (1<<shapeBits - 1)) }

// Class returns the storage class that the span asks for.
func (s Shape) Class() uint8 { return uint8(s >> (4 * shapeBits)) }

// Want returns the number of blocks of the span's policy if the span is narrower, and otherwise 0.
func (s Shape) Want() int { return s.field(3) }

// Blocks returns the number of the span's blocks.
func (s Shape) Blocks() int { return s.field(2) }

// PerDomain returns the most blocks that one failure domain holds.
func (s Shape) PerDomain() int { return s.field(1) }

// PerNode returns the most blocks that one node holds.
func (s Shape) PerNode() int { return s.field(0) }
