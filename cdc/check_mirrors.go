package cdc

import (
	"bytes"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// mirrorInvariant says that a replica changes only under its mirror's token. Here: that the mirror can be taken over.
const mirrorInvariant = 63

// mirrors checks the records of mirrors.
func (c *checker) mirrors() {
	each(c.r, prefixMirror, func(k, v []byte) {
		m := &wire.Mirror{}
		if m.UnmarshalVT(v) != nil || !bytes.Equal(k, keyMirror(m.Volume)) {
			c.fault(mirrorInvariant, "key %x does not have the record of its mirror", k)
			return
		}
		why := ""
		switch {
		case m.Volume == 0 || volumeOf(c.r, m.Volume) != m.Volume:
			why = "has no volume"
		case m.Token == 0:
			why = "has no token"
		case m.Version <= 0 || m.Version > c.state.Time:
			why = "has a version that the coordinator's time has not reached"
		default:
			return
		}
		c.fault(mirrorInvariant, "the mirror of %v %s", eggs.InodeID(m.Volume), why)
	})
}
