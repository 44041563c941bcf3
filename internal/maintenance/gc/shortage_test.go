package gc

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestShortage: space is short when disks that writes depend on are full, or will be soon.
func TestShortage(t *testing.T) {
	for name, c := range map[string]struct {
		before, after uint64 // free bytes of 1,000
		others        int
		theirClass    uint32
		want          bool
	}{
		"a disk fills slowly":              {500, 490, 5, 0, false},
		"a disk empties":                   {100, 900, 5, 0, false},
		"a disk fills quickly":             {900, 800, 5, 0, true},
		"a disk is full":                   {10, 10, 5, 0, true},
		"one of many disks is full":        {10, 10, ampleDisks, 0, false},
		"only another class has free ones": {10, 10, ampleDisks, 1, true},
	} {
		disks := []*wire.RouteDisk{{Id: 100, Node: 1, Capacity: 1000, Writable: true}}
		for id := range uint64(c.others) {
			disks = append(disks, &wire.RouteDisk{
				Id: id, Node: 1, Class: c.theirClass, Capacity: 1000, Free: 500, Writable: true,
			})
		}
		var s shortage
		observe := func(free uint64, at time.Duration) bool {
			disks[0].Free = free
			return s.observe(disks, time.Unix(0, 0).Add(at))
		}
		observe(c.before, 0)
		if observe(c.after, rateWindow) != c.want || observe(900, 2*rateWindow) != c.want {
			t.Errorf("%s: want a shortage: %t", name, c.want)
		}
		if observe(900, rateWindow+eggs.ThinAfter) {
			t.Errorf("%s: the shortage does not end", name)
		}
	}
}
