package raftshard

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// unreportedLinks checks the listed links and their count.
func (c *checker) unreportedLinks() {
	_, scanning := c.r.Get([]byte{tableLinkScan})
	n := bit(scanning)
	c.scan(tableUnreportedLink, func(k, v []byte) {
		n++
		rec, stub, dir := &UnreportedLinkRecord{}, eggs.InodeID(u64(k[1:])), eggs.InodeID(u64(k[9:]))
		if !c.read(k, v, rec) {
			return
		}
		anchor := eggs.InodeID(rec.Anchor)
		if !anchor.IsAnchor() || anchor.Shard() != stub.Shard() || dir.Shard() != c.shard {
			c.fault(placeInvariant, "unreported link %v of %v in %v cannot be one of this shard", stub, anchor, dir)
		}
	})
	if n != c.state.linkWork {
		c.fault(placeInvariant, "%d unreported links and scans are counted; there are %d", c.state.linkWork, n)
	}
}

// places checks that each known place is that of a stub which its anchor counts.
func (c *checker) places() {
	c.scan(tablePlace, func(k, v []byte) {
		anchor, stub := eggs.InodeID(u64(k[1:])), eggs.InodeID(u64(k[9:]))
		f, _ := load[FileRecord](c.r, key1(tableFile, stub))
		if c.read(k, v, &PlaceRecord{}) && (!f.isStub() || f.Stub.Anchor != uint64(anchor)) {
			c.fault(placeInvariant, "anchor %v knows a place of %v, which is none of its stubs", anchor, stub)
		}
	})
}

// anchorPlaces checks the fields of an anchor's record that follow from its links.
func (c *checker) anchorPlaces(id eggs.InodeID, d *DirectoryRecord) {
	n, prefix := uint64(0), key1(tablePlace, id)
	c.r.Scan(prefix, after(prefix), false, func(_, _ []byte) bool {
		n++
		return true
	})
	if n != d.Placed {
		c.fault(placeInvariant, "anchor %v counts %d places; there are %d", id, d.Placed, n)
	}
	if d.Names < 2 && len(d.OwnPolicies) > 0 {
		c.fault(placeInvariant, "anchor %v has %d names, and policies of its own", id, d.Names)
	}
}

// placeOf checks a current edge. If it is a link of an anchor in this shard and awaits no report, both must agree.
func (c *checker) placeOf(dir eggs.InodeID, name string, e *EdgeRecord) {
	anchor := eggs.InodeID(e.Anchor)
	if anchor == 0 || anchor.Shard() != c.shard || e.Locked != 0 || !c.linksAreScanned() {
		return
	}
	d, ok := load[DirectoryRecord](c.r, key1(tableDirectory, anchor))
	if _, listed := c.r.Get(key2(tableUnreportedLink, e.Target, dir)); listed || !ok {
		return
	}
	known, _ := load[PlaceRecord](c.r, key2(tablePlace, anchor, e.Target))
	if known.GetDir() != uint64(dir) || known.GetName() != name {
		c.fault(placeInvariant, "%v %q: a reported link, which its anchor takes for %x %q",
			dir, name, known.GetDir(), known.GetName())
	}
	if d.Changed == 0 && e.Size != d.Bytes {
		c.fault(placeInvariant, "%v %q: a reported link that counts with %d bytes; its file has %d",
			dir, name, e.Size, d.Bytes)
	}
}

// linksAreScanned reports whether every link of the shard has been listed as unreported.
func (c *checker) linksAreScanned() bool {
	v, ok := c.r.Get([]byte{tableVersion})
	_, scanning := c.r.Get([]byte{tableLinkScan})
	return ok && binary.BigEndian.Uint32(v) >= wire.LinkPlacesVersion && !scanning
}
