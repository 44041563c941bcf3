package acl

import (
	"cmp"
	"slices"
)

// class is whom an entry names. The owning group counts as a named one.
type class struct {
	tag Tag
	id  uint32
}

// effective are the rights that Grants give to each class.
type effective struct {
	rights map[class]uint32 // with Other
	least  uint32           // that a user without an own entry has
	most   uint32           // that such a user can have
}

func (g Grants) effective() effective {
	other := g.Mode & 7
	e := effective{map[class]uint32{{tag: Other}: other}, other, other}
	for _, entry := range g.entries() {
		e.rights[class{entry.Tag, entry.ID}] |= entry.Rights
		if entry.Tag == Group {
			e.least &= entry.Rights
			e.most |= entry.Rights
		}
	}
	return e
}

// Intersect returns a mode and an access ACL for the inode of g that grant nobody more than g or limit does. The
// owner's rights and the bits above them are those of g. The ACL is nil if the mode suffices.
func (g Grants) Intersect(limit Grants) (mode uint32, l ACL) {
	return g.intersect(g.effective(), limit.effective())
}

// Within reports whether g grants nobody more than limit does, and has no set-id bit that limit lacks.
func (g Grants) Within(limit Grants) bool {
	mode, l := g.Intersect(limit)
	ownMode, own := g.Intersect(g)
	return mode&(limit.Mode|0o777) == ownMode && slices.Equal(l, own)
}

// intersect returns a mode and an access ACL that grant what own and theirs both do. One of them names the group of g.
func (g Grants) intersect(own, theirs effective) (mode uint32, l ACL) {
	group, both := class{Group, g.GID}, map[class]uint32{}
	for _, pair := range [][2]effective{{own, theirs}, {theirs, own}} {
		for c, rights := range pair[0].rights {
			others, shared := pair[1].rights[c]
			denies := pair[0].most&^rights != 0 // without the entry its users could get more
			if shared {
				both[c] = rights & others
			} else if denies || c == group {
				both[c] = rights & pair[1].least
			}
		}
	}
	other := both[class{tag: Other}]
	l = ACL{{Owner, g.Mode >> 6 & 7, noID}, {OwningGroup, both[group], noID}, {Other, other, noID}}
	mask := both[group] | other // not empty if an entry has something to deny
	for c, rights := range both {
		if c.tag != Other && c != group {
			l, mask = append(l, Entry{c.tag, rights, c.id}), mask|rights
		}
	}
	if len(l) > 3 && mask != 0 {
		l = append(l, Entry{Mask, mask, noID})
	}
	slices.SortFunc(l, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })
	return l.Mode(g.Mode), l.Extended()
}
