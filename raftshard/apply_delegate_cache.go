package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// delegation is what a link needs to know of a directory's delegate. client is 0 if there is none.
type delegation struct {
	dir            eggs.InodeID
	client, number uint64
	hasLeases      bool // it has recorded some. Other clients have none
}

// delegateCache has the delegation of the directory with the last link, which saves a lone writer five reads a file.
type delegateCache struct {
	last    delegation
	changed bool // this entry has changed a registration, and may still be rolled back
}

// invalidate accompanies each write to tableRegistration and tableDelegate.
func (c *delegateCache) invalidate() { *c = delegateCache{changed: true} }

func (c *delegateCache) get(r statestore.Reader, dir eggs.InodeID) delegation {
	if c.last.dir == dir {
		return c.last
	}
	d := delegation{dir: dir}
	if client := delegateOf(r, dir); client != 0 {
		if g := loadRegistration(r, dir, client); g != nil {
			d = delegation{dir, client, g.rec.Number, g.rec.Leases > 0}
		}
	}
	if !c.changed {
		c.last = d
	}
	return d
}
