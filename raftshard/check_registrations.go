package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/wire"
)

// registrations checks invariants 51 to 53.
func (c *checker) registrations() {
	owned := map[byte]int{} // how many keys each table has that a registration accounts for
	c.scan(tableRegistration, func(k, v []byte) {
		g := &registration{dir: eggs.InodeID(u64(k[1:])), client: u64(k[9:]), rec: &RegistrationRecord{}}
		if !c.read(k, v, g.rec) {
			return
		}
		owned[tableRegistration]++
		if d := c.dir(g.dir); d == nil || removed(g.dir, d) && !g.dir.IsAnchor() {
			c.fault(51, "directory %v is removed, and client %016x is registered in it", g.dir, g.client)
		}
		c.registration(g, owned)
		c.writeLeases(g, owned)
	})
	for _, table := range registrationTables {
		n := 0
		c.scan(table, func(_, _ []byte) { n++ })
		if n != owned[table] {
			c.fault(51, "table %q has %d records, and %d belong to registrations", table, n, owned[table])
		}
	}
}

// registration checks one registration, and counts its keys.
func (c *checker) registration(g *registration, owned map[byte]int) {
	if _, ok := c.r.Get(key2(tableRegisteredBy, g.client, g.dir)); ok {
		owned[tableRegisteredBy]++
	} else {
		c.fault(51, "%v: the registration of client %016x is not in the index by client", g.dir, g.client)
	}
	delegate := delegateOf(c.r, g.dir)
	if delegate == g.client {
		owned[tableDelegate]++
		if sessionsReserve(c.r, g.dir, c.state.time) {
			c.fault(52, "%v is delegated to client %016x, and a session has reserved a name", g.dir, delegate)
		}
	}
	names := 0
	for _, class := range nameClasses {
		for _, name := range g.names(c.r, class) {
			names++
			if class != classWriting && delegate != 0 && delegate != g.client {
				c.fault(52, "%v %q: reserved or locked by client %016x, and delegated to %016x",
					g.dir, name, g.client, delegate)
			}
			c.registeredName(g, class, name, owned)
		}
	}
	owned[tableRegisteredName] += names
	if names != int(g.rec.Names) {
		c.fault(0, "%v: %d names of client %016x are counted; there are %d", g.dir, g.rec.Names, g.client, names)
	}
}

func (c *checker) registeredName(g *registration, class byte, name string, owned map[byte]int) {
	switch class {
	case classWriting:
	case classReserved:
		if other := reserverOf(c.r, g.dir, name); other != g.client {
			c.fault(53, "%v %q: client %016x has it reserved, and the name says %016x", g.dir, name, g.client, other)
			return
		}
		owned[tableExclusive]++
	default:
		l, ok := load[wire.NameLocks](c.r, lockKey(g.dir, class, name, g.client))
		if !ok {
			c.fault(51, "%v %q: the locks of client %016x are missing", g.dir, name, g.client)
			return
		}
		owned[tableLocks]++
		for _, file := range l.Files {
			if _, ok := c.r.Get(lockedFileKey(g.dir, class, file, g.client, name)); ok {
				owned[tableLocks]++
			} else {
				c.fault(51, "%v %q: the locks of client %016x are not in the index by file", g.dir, name, g.client)
			}
		}
		if l.Name = name; class == classPosix {
			l.Kind = wire.NameLocks_POSIX
		}
		scanConflicts(c.r, g.dir, g.client, l, func(other uint64, _ *wire.LockRange) bool {
			if g.client < other {
				c.fault(53, "%v %q: the locks of clients %016x and %016x conflict", g.dir, name, g.client, other)
			}
			return true
		})
	}
}

// writeLeases checks the write leases of a registration, and counts their keys.
func (c *checker) writeLeases(g *registration, owned map[byte]int) {
	all := findWriteLeases(c.r, g.dir, leasesOfClient(g.dir, g.client))
	if len(all) != int(g.rec.Leases) {
		c.fault(0, "%v: %d write leases of client %016x are counted; there are %d",
			g.dir, g.rec.Leases, g.client, len(all))
	}
	if delegate := delegateOf(c.r, g.dir); len(all) > 0 && delegate != 0 && delegate != g.client {
		c.fault(52, "%v: client %016x has write leases, and %016x the delegation", g.dir, g.client, delegate)
	}
	for _, l := range all {
		owned[tableWriteLease]++
		for _, k := range l.indexKeys() {
			if _, ok := c.r.Get(k); ok {
				owned[tableWriteLease]++
			} else {
				c.fault(51, "%v %q: a write lease of client %016x is not in its index", g.dir, l.Name, g.client)
			}
		}
		for _, x := range l.others(c.r) {
			if l.client < x.client && writelease.RightsOf(l.Rights).Excludes(writelease.RightsOf(x.Rights)) {
				c.fault(53, "%v %q: the write leases of clients %016x and %016x conflict",
					g.dir, l.Name, l.client, x.client)
			}
		}
	}
}
