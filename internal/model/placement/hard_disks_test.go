package placement

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestOnHardDisks: declared and measured hard disks count, but only if the spans go there.
func TestOnHardDisks(t *testing.T) {
	type disks = []*wire.RouteDisk
	hdd := &wire.RouteDisk{Class: uint32(eggs.ClassHDD), Capacity: 10, Writable: true}
	flash := &wire.RouteDisk{Class: uint32(eggs.ClassFlash), Capacity: 20, Writable: true}
	for name, c := range map[string]struct {
		disks disks
		class uint8
		want  bool
	}{
		"no disks":                {nil, eggs.ClassAny, false},
		"no class":                {disks{{Writable: true}}, eggs.ClassAny, false},
		"measured":                {disks{{Writable: true, Seeks: true}}, eggs.ClassAny, true},
		"draining":                {disks{{Seeks: true, Capacity: 100}, flash}, eggs.ClassAny, false},
		"mixed":                   {disks{hdd, flash}, eggs.ClassAny, true},
		"mixed, policy for flash": {disks{hdd, flash}, eggs.ClassFlash, false},
		"few":                     {disks{hdd, flash, flash}, eggs.ClassAny, false},
		"few, policy for them":    {disks{hdd, flash, flash}, eggs.ClassHDD, true},
	} {
		if got := OnHardDisks(c.disks, c.class); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
