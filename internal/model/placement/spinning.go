package placement

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Spinning reports whether a disk is a hard disk, by its declared class or by its node's measurement. It decides read
// sizes, span sizes and scheduling. Layouts and pools follow only the declared class. d may be nil.
func Spinning(d *wire.RouteDisk) bool { return d.GetClass() == uint32(eggs.ClassHDD) || d.GetSeeks() }
