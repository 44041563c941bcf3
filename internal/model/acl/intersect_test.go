package acl

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"eggsfs/internal/testing/seed"
)

// permits is Linux's check of one right, for a user who is not the owner.
func (g Grants) permits(uid uint32, groups []uint32, right uint32) bool {
	l := g.ACL
	if l == nil || g.Mode&0o070 == 0 {
		l = ACL{{Tag: OwningGroup, Rights: 7}}
	}
	member := false
	for _, e := range l {
		granted := e.Rights&(g.Mode>>3)&right != 0
		matches := e.Tag == OwningGroup && slices.Contains(groups, g.GID) || e.Tag == Group && slices.Contains(groups, e.ID)
		if e.Tag == User && e.ID == uid || matches && granted {
			return granted
		}
		member = member || matches
	}
	return !member && g.Mode&right != 0
}

func drawGrants(t *rapid.T) Grants {
	rights := func() uint32 { return rapid.Uint32Range(0, 7).Draw(t, "rights") }
	named := func(l ACL, tag Tag) ACL {
		for id := range uint32(3) {
			if rapid.IntRange(0, 3).Draw(t, "named") == 0 {
				l = append(l, Entry{tag, rights(), id})
			}
		}
		return l
	}
	l := named(ACL{{Owner, 6, noID}}, User)
	l = named(append(l, Entry{OwningGroup, rights(), noID}), Group)
	if len(l) > 2 {
		l = append(l, Entry{Mask, rights(), noID})
	}
	l = append(l, Entry{Other, rights(), noID})
	return Grants{l.Mode(0), rapid.Uint32Range(0, 2).Draw(t, "gid"), l.Extended()}
}

// TestIntersect: no user gets a right that one of the two denies, and equal permissions lose nothing. Permits agrees
// with the check that the test uses.
func TestIntersect(t *testing.T) {
	seed.Check(t, func(t *rapid.T) {
		a, b := drawGrants(t), drawGrants(t)
		both, same := a, a
		both.Mode, both.ACL = a.Intersect(b)
		same.Mode, same.ACL = a.Intersect(a)
		if both.ACL != nil && both.ACL.validate() != nil {
			t.Fatalf("%v: %v", both.ACL, both.ACL.validate())
		}
		for uid := range uint32(4) {
			for _, groups := range [][]uint32{nil, {0}, {1}, {2}, {0, 1}, {0, 2}, {1, 2}, {0, 1, 2}} {
				for _, right := range []uint32{1, 2, 4} {
					may := func(g Grants) bool { return g.permits(uid, groups, right) }
					user := Credentials{uid + 1, 9, func() ([]uint32, bool) { return groups, true }}
					if a.Permits(99, user, right) != a.permits(uid+1, groups, right) {
						t.Fatalf("Permits differs for user %d in %v, right %d of %v", uid+1, groups, right, a)
					}
					if may(both) && !(may(a) && may(b)) || may(same) != may(a) {
						t.Fatalf("user %d in %v, right %d: %v and %v give %v, the first twice %v", uid, groups, right, a, b, both, same)
					}
				}
			}
		}
	})
}

// TestIntersectDropsEntries: an entry that only grants more than the mode leaves no trace.
func TestIntersectDropsEntries(t *testing.T) {
	shared := ACL{{Owner, 6, noID}, {User, 6, 7}, {OwningGroup, 4, noID}, {Mask, 6, noID}, {Other, 0, noID}}
	if mode, l := (Grants{0o660, 1, shared}).Intersect(Grants{0o644, 1, nil}); mode != 0o640 || l != nil {
		t.Errorf("the mode is %o, the ACL %v; want 640 and none", mode, l)
	}
}
