package node

import "testing"

// TestMissingMajority: after a power cut the first node that is back names the nodes for which it waits.
func TestMissingMajority(t *testing.T) {
	addr := func(v uint64) string { return string(rune('a' + v)) }
	for _, x := range []struct {
		voters, alive []uint64
		want          string
	}{
		{[]uint64{0, 1, 2}, []uint64{0}, "waiting for a majority: 2 of 3 nodes do not answer (b, c)"},
		{[]uint64{0, 1, 2}, []uint64{0, 2}, ""},
		{[]uint64{0}, []uint64{0}, ""},
		{nil, []uint64{0}, ""},
	} {
		alive := map[uint64]bool{}
		for _, a := range x.alive {
			alive[a] = true
		}
		if got := missing(x.voters, alive, addr); got != x.want {
			t.Errorf("%v of %v: %q, want %q", x.alive, x.voters, got, x.want)
		}
	}
}
