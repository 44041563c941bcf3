package acl

// of returns the rights that all users of a class have, apart from the members of a group who have an own entry.
func (e effective) of(c class) uint32 {
	if rights, named := e.rights[c]; named {
		return rights
	}
	least := uint32(7) // e.least is too low if the owning group is also a named one
	for other, rights := range e.rights {
		if other.tag != User {
			least &= rights
		}
	}
	return least
}

// Excess returns the rights that g can give to a user and limit denies him, whatever groups exist.
func (g Grants) Excess(limit Grants) (excess uint32) {
	own, theirs := g.effective(), limit.effective()
	for c, rights := range own.rights {
		excess |= rights &^ theirs.of(c)
	}
	for c, rights := range theirs.rights {
		_, shared := own.rights[c]
		if !shared && c.tag == User {
			excess |= own.most &^ rights
		} else if !shared {
			excess |= own.rights[class{tag: Other}] &^ rights
		}
	}
	return excess
}

// WithFormerOwner returns the grants for an inode that has left its owner, in which an entry gives him the same rights.
func (g Grants) WithFormerOwner(uid uint32) Grants {
	e := g.effective()
	e.rights[class{User, uid}] = g.Mode >> 6 & 7
	g.Mode, g.ACL = g.intersect(e, e)
	return g
}

// Restrict returns grants with the group gid, which is that of g or of limit. They give nobody more than limit does,
// and nobody who can search all of dirs more than g does. The owner's rights and the bits above them are those of g.
//
// No ACL can require two groups. But if a directory admits only a group to which g gives a right, then everybody who
// reaches the inode has that right, and limit alone decides who keeps it.
func (g Grants) Restrict(limit Grants, gid uint32, dirs []Grants) Grants {
	own, theirs := g.effective(), limit.effective()
	for _, dir := range dirs {
		own.widenBelow(dir.effective())
	}
	own.adoptEntries(theirs)
	theirs.adoptEntries(own)
	g.GID = gid
	g.Mode, g.ACL = g.intersect(own, theirs)
	return g
}

// widenBelow gives everybody the rights of all groups that can search a directory. Users who have an entry, here or in
// the directory, gain nothing.
func (e *effective) widenBelow(dir effective) {
	common, admitsGroup := uint32(7), false
	for c, rights := range dir.rights {
		if c.tag == Group && rights&Execute != 0 {
			common &= e.of(c)
			admitsGroup = true
		}
	}
	admitsOthers := dir.of(class{tag: Other})&Execute != 0
	if admitsOthers || !admitsGroup || common&^e.least == 0 {
		return
	}
	for c, rights := range dir.rights {
		if c.tag == User && rights&Execute != 0 {
			e.rights[c] = e.of(c)
		}
	}
	for c := range e.rights {
		if c.tag != User {
			e.rights[c] |= common
		}
	}
	e.least |= common
	e.most |= common
}

// adoptEntries names the classes to which from gives a special right that e gives to all. An intersection would
// otherwise drop their entries.
func (e *effective) adoptEntries(from effective) {
	for c, rights := range from.rights {
		if rights&^from.least&e.least != 0 {
			e.rights[c] = e.of(c)
		}
	}
}

// AsACL returns the access ACL that sets the permission bits and the ACL of an inode to those of g.
func (g Grants) AsACL() ACL {
	if g.ACL != nil {
		return g.ACL
	}
	return ACL{{Tag: Owner}, {Tag: OwningGroup}, {Tag: Other}}.Chmod(g.Mode)
}
