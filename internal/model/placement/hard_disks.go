package placement

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Spinning reports whether a disk is a hard disk, by its declared class or by its node's measurement. It decides read
// sizes, span sizes and scheduling. Layouts and pools follow only the declared class. d may be nil.
func Spinning(d *wire.RouteDisk) bool { return d.GetClass() == uint32(eggs.ClassHDD) || d.GetSeeks() }

// OnHardDisks reports whether most large spans of a storage class get a block on a hard disk. They do if hard disks
// have a quarter of the writable capacity that the class allows.
func OnHardDisks(disks []*wire.RouteDisk, class uint8) bool {
	var spinning, all float64
	for _, route := range disks {
		d := disk{RouteDisk: route}
		if !d.Writable || !setOf(class).has(&d) {
			continue
		}
		all += d.size()
		if Spinning(route) {
			spinning += d.size()
		}
	}
	return spinning > 0 && 4*spinning >= all
}
