package safety

import (
	"testing"

	"eggsfs/eggs"
)

// TestLossOf: the span of a snapshot may get any layout that is as redundant.
func TestLossOf(t *testing.T) {
	on := func(nodes int, d, p uint8) Protection {
		x := Protection{Parity: eggs.Parity{D: d, P: p}}
		for i := range x.Parity.Blocks() {
			x.Places = append(x.Places, Place{Node: eggs.NodeID(1 + i%nodes)})
		}
		return x
	}
	narrow := on(3, 2, 1)
	narrow.Want = eggs.Parity{D: 4, P: 2}
	for name, tc := range map[string]struct {
		from, to Protection
		loses    bool
	}{
		"less parity":                          {on(1, 4, 2), on(1, 1, 1), true},
		"more data blocks with equal parity":   {on(9, 4, 2), on(9, 7, 2), true},
		"more of both on too few nodes":        {on(3, 4, 2), on(3, 10, 4), true},
		"more of both":                         {on(4, 4, 2), on(4, 10, 4), false},
		"fewer data blocks":                    {on(3, 4, 2), on(3, 2, 2), false},
		"a narrow span keeps its lower parity": {narrow, on(3, 2, 1), true},
		"a narrow span is widened":             {narrow, on(3, 4, 2), false},
	} {
		if loss := tc.from.LossOf(tc.to); (loss != "") != tc.loses {
			t.Errorf("%s: the loss is %q", name, loss)
		}
	}
}
