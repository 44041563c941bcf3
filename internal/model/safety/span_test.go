package safety

import (
	"testing"

	"eggsfs/eggs"
)

// spanOf makes a span of d data blocks. Each block is a node's digit, followed by a letter unless it is good.
func spanOf(d uint8, blocks ...string) Span {
	s := Span{Parity: eggs.Parity{D: d, P: uint8(len(blocks)) - d}}
	for _, b := range blocks {
		state := map[string]State{"": Good, "d": Down, "g": Gone, "x": Damaged}[b[1:]]
		s.Blocks = append(s.Blocks, Block{Node: eggs.NodeID(b[0] - '0'), State: state})
	}
	return s
}

func TestClasses(t *testing.T) {
	provisional := func(s Span) Span { s.Provisional = true; return s }
	narrow := func(s Span) Span { s.Want = eggs.Parity{D: 4, P: 2}; return s }
	for _, c := range []struct {
		name   string
		span   Span
		parity uint8
		want   Classes
	}{
		{"two blocks on each node", spanOf(4, "1", "1", "2", "2", "3", "3"), 2, 0},
		{"three on one node", spanOf(4, "1", "1", "1", "2", "3", "3"), 2, AtRisk | AtRiskCrowded},
		{"unknown nodes are distinct", spanOf(4, "0", "0", "0", "2", "3", "3"), 2, 0},
		{"a disk is down", spanOf(4, "1d", "1", "2", "2", "3", "3"), 2, Degraded | AtRisk},
		{"a disk is down, on six nodes", spanOf(4, "1d", "2", "3", "4", "5", "6"), 2, Degraded},
		{"three are down", spanOf(4, "1d", "1d", "2d", "2", "3", "3"), 2, Unavailable | AtRisk},
		{"the third may come back", spanOf(4, "1g", "1x", "2d", "2", "3", "3"), 2, Unavailable | AtRisk},
		{"three are gone or damaged", spanOf(4, "1g", "1x", "2x", "2", "3", "3"), 2, Lost | AtRisk},
		{"narrow", narrow(spanOf(1, "1", "2", "3")), 2, BelowPolicy},
		{"no parity by choice", spanOf(1, "1"), 2, AtRisk},
		{"no parity on one disk", provisional(spanOf(1, "1")), 0, AtRisk},
		{"no parity, and disks were added", provisional(spanOf(1, "1")), 1, AtRisk | BelowPolicy | BelowProvisional},
		{"one parity block, as the default", provisional(spanOf(2, "1", "2", "3")), 1, 0},
		{"one parity block, the default has two", provisional(spanOf(2, "1", "2", "3")), 2, BelowPolicy | BelowProvisional},
	} {
		if got := c.span.Classes(c.parity); got != c.want {
			t.Errorf("%s: %07b, want %07b", c.name, got, c.want)
		}
	}
}

func TestWithKeepsTheWorst(t *testing.T) {
	if got := (Degraded | BelowPolicy).With(Unavailable).With(Degraded); got != Unavailable|BelowPolicy {
		t.Errorf("%07b", got)
	}
	if got := Lost.With(Unavailable | AtRisk); got != Lost|AtRisk {
		t.Errorf("%07b", got)
	}
}
