package policytags

import (
	"fmt"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// WritableDisks counts the disks that can take blocks of a class, in each failure domain and in all.
func WritableDisks(class uint32, disks []*wire.RouteDisk) (domains map[string]int, all uint32) {
	domains = map[string]int{}
	for _, d := range disks {
		if d.Writable && (class == 0 || d.Class == class) {
			domains[d.Domain]++
			all++
		}
	}
	return domains, all
}

// CheckDisks fails if a span would have more blocks than there are disks: each goes to another one, so nothing could be
// written.
func CheckDisks(p *wire.SpanPolicy, disks []*wire.RouteDisk) error {
	for _, c := range p.GetClasses() {
		if _, n := WritableDisks(c.Class, disks); c.D+c.P > n {
			return fmt.Errorf("policy: span: %d+%d needs as many disks, and %d of class %s can be written to",
				c.D, c.P, n, display.Class(c.Class))
		}
	}
	return nil
}
