package safety

import (
	"strings"
	"testing"

	"eggsfs/eggs"
)

// TestHarmOf: only more parity is harmless, and only if the blocks are spread as well as before.
func TestHarmOf(t *testing.T) {
	// on returns a span with 2 data blocks. Nodes below 10 are in one failure domain, and the others each in their own.
	on := func(nodes ...eggs.NodeID) Protection {
		p := Protection{Parity: eggs.Parity{D: 2, P: uint8(len(nodes) - 2)}}
		for _, n := range nodes {
			place := Place{Node: n}
			if 0 < n && n < 10 {
				place.Domain = 1
			}
			p.Places = append(p.Places, place)
		}
		return p
	}
	with := func(p Protection, change func(*Protection)) Protection { change(&p); return p }
	three, four := on(11, 12, 13), on(11, 12, 13, 14)
	provisional := with(three, func(p *Protection) { p.Provisional = true })
	for _, x := range []struct {
		from, to Protection
		want     string
	}{
		{three, four, ""},
		{three, on(11, 11, 12, 12), ""},
		{three, on(0, 0, 0, 0), ""},
		{three, provisional, ""},
		{provisional, four, ""},
		{provisional, three, "no longer gain parity"},
		{four, three, "from 2+2 to 2+1"},
		{three, with(four, func(p *Protection) { p.Parity.D = 3 }), "from 2+1 to 3+2"},
		{three, with(four, func(p *Protection) { p.Class = eggs.ClassHDD }), "storage class"},
		{three, with(three, func(p *Protection) { p.CellSize = 4096 }), "cell size"},
		{with(three, func(p *Protection) { p.Want = eggs.Parity{D: 4, P: 1} }), three, "widened to 4+1"},
		{three, on(1, 2, 3, 14), "fewer failure domains"},
		{four, on(11, 11, 12, 12, 13), "fewer failure domains"},
		{on(1, 2, 3), on(1, 1, 1, 2), "fewer nodes"},
	} {
		if got := x.from.HarmOf(x.to); !strings.Contains(got, x.want) || x.want == "" && got != "" {
			t.Errorf("%+v to %+v: %q, want %q", x.from, x.to, got, x.want)
		}
	}
}
