package lease

import (
	"testing"
	"time"

	"eggsfs/eggs"
)

// TestLimitGrowsWithHolders: 5,000 clients keep their leases on eight directories of one shard each, while one client
// alone is held to the smallest limit.
func TestLimitGrowsWithHolders(t *testing.T) {
	dir := func(n uint64) uint64 { return uint64(eggs.Root) + n<<8 }
	w := newTestTable(t, time.Time{})
	for holder := range uint64(5000) {
		for n := range uint64(8) {
			w.grant(holder+1, dir(holder*8+n), true)
		}
	}
	if len(w.sent) > 0 {
		t.Errorf("%d holders get recalls", len(w.sent))
	}
	w = newTestTable(t, time.Time{})
	for n := range uint64(minLeases + 1) {
		w.grant(holderA, dir(n), true)
	}
	if w.leases > minLeases {
		t.Errorf("one holder has %d leases", w.leases)
	}
}
