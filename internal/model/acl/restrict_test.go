package acl

import (
	"testing"

	"pgregory.net/rapid"

	"eggsfs/internal/testing/seed"
)

// forAllRights calls a function for each right of each user whom drawGrants can tell from the others.
func forAllRights(check func(uid, right uint32, has func(Grants, uint32) bool)) {
	for uid := range uint32(4) {
		for _, groups := range [][]uint32{nil, {0}, {1}, {2}, {0, 1}, {0, 2}, {1, 2}, {0, 1, 2}} {
			for _, right := range []uint32{Execute, Write, Read} {
				check(uid, right, func(g Grants, right uint32) bool { return g.permits(uid, groups, right) })
			}
		}
	}
}

// TestExcess: it has exactly the rights that some user gets from the first grants, and not from the second.
func TestExcess(t *testing.T) {
	seed.Check(t, func(t *rapid.T) {
		g, limit := drawGrants(t), drawGrants(t)
		var want uint32
		forAllRights(func(_, right uint32, has func(Grants, uint32) bool) {
			if has(g, right) && !has(limit, right) {
				want |= right
			}
		})
		if got := g.Excess(limit); got != want {
			t.Fatalf("%v exceeds %v by %o, want %o", g, limit, got, want)
		}
	})
}

// TestRestrict: nobody gets a right that the limit denies, and nobody who reaches the inode gains one.
func TestRestrict(t *testing.T) {
	seed.Check(t, func(t *rapid.T) {
		g, limit, dirs := drawGrants(t), drawGrants(t), []Grants{drawGrants(t), drawGrants(t)}
		got := g.Restrict(limit, rapid.SampledFrom([]uint32{g.GID, limit.GID}).Draw(t, "group"), dirs)
		if err := got.AsACL().validate(); err != nil {
			t.Fatalf("%v: %v", got, err)
		}
		forAllRights(func(uid, right uint32, has func(Grants, uint32) bool) {
			gains := has(dirs[0], Execute) && has(dirs[1], Execute) && !has(g, right)
			if has(got, right) && (gains || !has(limit, right)) {
				t.Fatalf("user %d gets the right %d from %v, for %v and %v below %v", uid, right, got, g, limit, dirs)
			}
		})
	})
}
