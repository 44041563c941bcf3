package safety

import "eggsfs/eggs"

// FullParity is the number of parity blocks from which a span is never provisional: what the default policy has for a
// cluster of six disks.
const FullParity = 2

// SurvivingDomains is the number of failure domains from which a cluster keeps a majority without one of them. In a
// smaller cluster, files at risk are not a problem that can be solved.
const SurvivingDomains = 3

// HeadroomShare is the part of a disk that repair leaves to writers: one in so many. The status warns of low space
// before a disk is that full.
const HeadroomShare = 10

// State says whether a block can be read.
type State uint8

// The states of a block.
const (
	Good    State = iota
	Down          // no node serves its disk now
	Gone          // its disk is GivenUp, and no node serves it
	Damaged       // its disk has confirmed that it is missing or corrupt
)

// Block is where a block is, and its state.
type Block struct {
	Node  eggs.NodeID // 0: unknown; it is assumed to share its node with no other block
	State State
}

// Span is what the safety of a span of blocks depends on.
type Span struct {
	Parity      eggs.Parity
	Want        eggs.Parity // what its policy asked for, if the span is narrower; otherwise zero
	Provisional bool        // see IsProvisional
	Blocks      []Block
}

// IsProvisional reports whether a span's parity may be the default of a small cluster. deliberate means that a
// directory's policy is known to have chosen it.
func IsProvisional(have, want eggs.Parity, deliberate bool) bool {
	return !deliberate && max(have.P, want.P) < FullParity
}

// Risks are the properties of a span that don't depend on outages. Those of a file are the union of its spans'. Shards
// store the bits.
type Risks uint8

// The bits of Risks.
const (
	HasDamage     Risks = 1 << iota // a block is damaged
	Narrow                          // it has fewer blocks than its policy asked for
	Crowded                         // it has parity, and one node holds more blocks than the parity replaces
	NoParity                        // it has no parity
	ProvisionalP0                   // it is provisional, and its policy asked for no parity
	ProvisionalP1                   // it is provisional, and its policy asked for one parity block
	NumberOfRisks = iota
)

// Risks classifies the span as it was placed.
func (s Span) Risks() (r Risks) {
	for _, b := range s.Blocks {
		if b.State == Damaged {
			r |= HasDamage
		}
	}
	if s.Want != (eggs.Parity{}) {
		r |= Narrow
	}
	if s.Parity.P == 0 {
		r |= NoParity
	} else if s.mostOnOneNode(func(Block) bool { return true }) > int(s.Parity.P) {
		r |= Crowded
	}
	if s.Provisional {
		if max(s.Parity.P, s.Want.P) == 0 {
			r |= ProvisionalP0
		} else {
			r |= ProvisionalP1
		}
	}
	return r
}

// mostOnOneNode returns the greatest number of matching blocks that one node has.
func (s Span) mostOnOneNode(match func(Block) bool) (most int) {
	for i, b := range s.Blocks {
		if !match(b) {
			continue
		}
		n := 1
		for _, other := range s.Blocks[:i] {
			if b.Node != 0 && other.Node == b.Node && match(other) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// Classes is a set of the classes that the package comment defines.
type Classes uint8

// The bits of Classes.
const (
	Lost Classes = 1 << iota
	Unavailable
	Degraded
	BelowPolicy
	AtRisk
	AtRiskCrowded    // at risk because it is Crowded
	BelowProvisional // below policy because the default policy has more parity now
)

// Classes returns the classes that follow from the risks alone. parity is Topology.Parity.
func (r Risks) Classes(parity uint8) (c Classes) {
	if r&Narrow != 0 {
		c |= BelowPolicy
	}
	if r&ProvisionalP0 != 0 && parity > 0 || r&ProvisionalP1 != 0 && parity > 1 {
		c |= BelowPolicy | BelowProvisional
	}
	if r&Crowded != 0 {
		c |= AtRisk | AtRiskCrowded
	}
	if r&NoParity != 0 {
		c |= AtRisk
	}
	return c
}

// Classes returns all classes of the span. parity is Topology.Parity.
func (s Span) Classes(parity uint8) Classes {
	c := s.Risks().Classes(parity)
	good, down := 0, 0
	for _, b := range s.Blocks {
		switch b.State {
		case Good:
			good++
		case Down:
			down++
		}
	}
	need := int(s.Parity.D)
	switch {
	case good+down < need:
		c |= Lost
	case good < need:
		c |= Unavailable
	case good < len(s.Blocks):
		c |= Degraded
	}
	if good-s.mostOnOneNode(func(b Block) bool { return b.State == Good }) < need {
		c |= AtRisk
	}
	return c
}

// With returns the classes of a file that has spans of both sets. Of Lost, Unavailable and Degraded it keeps the worst.
func (c Classes) With(other Classes) Classes {
	switch c |= other; {
	case c&Lost != 0:
		c &^= Unavailable | Degraded
	case c&Unavailable != 0:
		c &^= Degraded
	}
	return c
}

// Readable reports whether the content can be read now.
func (c Classes) Readable() bool { return c&(Lost|Unavailable) == 0 }
