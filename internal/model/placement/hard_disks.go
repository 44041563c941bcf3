package placement

import "eggsfs/wire"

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
