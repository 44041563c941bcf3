package raftshard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	recallDelegation = wire.RecallReason_RECALL_DELEGATION
	recallRemoval    = wire.RecallReason_RECALL_REMOVAL
)

// exclusiveOperations give a free name to something, with an outcome of the given kind. "old" is an existing file.
var exclusiveOperations = map[string]func(c *registeredClient, kind eggs.Kind){
	"link": func(c *registeredClient, kind eggs.Kind) { c.link(kind, &wire.LinkFile{Name: "n", IfAbsent: true}) },
	"symlink": func(c *registeredClient, kind eggs.Kind) {
		c.do(kind, &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{Dir: c.x.dir, Name: "n", Target: []byte("t")}}})
	},
	"rename": func(c *registeredClient, kind eggs.Kind) {
		c.do(kind, &wire.Verb{Verb: &wire.Verb_Rename{
			Rename: &wire.Rename{Dir: c.x.dir, From: "old", To: "n", NoReplace: true},
		}})
	},
	"undelete": func(c *registeredClient, kind eggs.Kind) {
		e := c.x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{Dir: c.x.dir, Name: "old"}}})
		c.do(kind, c.unlinkVerb("old"), &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
			Dir: c.x.dir, Name: "old", Time: e.GetLookup().Time, Target: e.GetLookup().Target, To: "n",
		}}})
	},
	"session reservation": func(c *registeredClient, kind eggs.Kind) {
		c.do(kind, &wire.Verb{Verb: &wire.Verb_Reserve{Reserve: &wire.Reserve{Dir: c.x.dir, Name: "n"}}})
	},
	"mkdir": func(c *registeredClient, kind eggs.Kind) {
		id, _ := c.x.mkdir(0, nil)
		c.x.step(kind, c.client, &wire.Verb{Verb: &wire.Verb_CreateEdge{
			CreateEdge: &wire.CreateEdge{Dir: c.x.dir, Name: "n", Target: id},
		}})
	},
}

// TestExclusiveOperations: each one is refused under another client's delegation, which is recalled; fails for a name
// that the delegate had decided; and succeeds at once when that client is overdue.
func TestExclusiveOperations(t *testing.T) {
	for name, op := range exclusiveOperations {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(x *registeredShard, a, b *registeredClient) {
				b.link(eggs.Other, &wire.LinkFile{Name: "old"})
				a.delegated()
				op(b, eggs.Locked)
				x.wantRecalls(recallDelegation, a.client)
				answer := reserving("n")
				answer.Delegation = wire.Register_RETURN
				a.update(eggs.Other, answer)
				op(b, eggs.Exist)
				x.wantRecalls(0)
				time.Sleep(33 * time.Second)
				op(b, eggs.Other)
				x.wantRegistered()
			})
		})
	}
}

// TestNotExclusive: what needs no decision meets no delegation and no reservation, and a client's own are not in its
// way.
func TestNotExclusive(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		v := reserving("plain", "assumed", "renamed", "own")
		v.Delegation = wire.Register_WANT
		if got := a.create(eggs.Other, v); !got.Delegated || len(got.Taken) > 0 {
			t.Fatal(got)
		}
		b.link(eggs.Other, &wire.LinkFile{Name: "plain"})
		b.link(eggs.Exist, &wire.LinkFile{Name: "plain", IfAbsent: true})
		b.link(eggs.Exist, &wire.LinkFile{Name: "plain", IfAbsent: true, AssumesFree: true})
		b.link(eggs.Other, &wire.LinkFile{Name: "assumed", IfAbsent: true, AssumesFree: true})
		for to, kind := range map[string]eggs.Kind{"plain": eggs.Exist, "renamed": eggs.Other} {
			b.link(eggs.Other, &wire.LinkFile{Name: "from"})
			b.do(kind, &wire.Verb{Verb: &wire.Verb_Rename{
				Rename: &wire.Rename{Dir: x.dir, From: "from", To: to, NoReplace: true, AssumesFree: true},
			}})
		}
		b.create(eggs.Other, &wire.Register{Writing: []string{"own"}})
		a.link(eggs.Other, &wire.LinkFile{Name: "own", IfAbsent: true})
		x.wantRecalls(0)

		// The name has an edge, but not when the link is applied.
		b.do(eggs.Locked, append([]*wire.Verb{b.unlinkVerb("plain")},
			b.linkVerbs(&wire.LinkFile{Name: "plain", IfAbsent: true})...)...)
		x.wantRecalls(recallDelegation, a.client)
	})
}

// TestReservedNames: a name has one reserver, until that releases or publishes it.
func TestReservedNames(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		want := func(got *wire.Registered, taken ...string) {
			t.Helper()
			if !slices.Equal(got.Taken, taken) {
				t.Fatalf("taken are %q, want %q", got.Taken, taken)
			}
		}
		released := x.client(0)
		released.do(eggs.Other, &wire.Verb{Verb: &wire.Verb_Reserve{Reserve: &wire.Reserve{Dir: x.dir, Name: "s"}}})
		a.link(eggs.Other, &wire.LinkFile{Name: "file"})
		want(a.create(eggs.Other, reserving("file", "s", "x", "y", "z", "x")), "file", "s")
		want(b.create(eggs.Other, reserving("x", "free")), "x")

		before := x.s.machine.time.Load()
		a.update(eggs.Other, &wire.Register{Release: []string{"x", "free", "unknown"}})
		a.link(eggs.Other, &wire.LinkFile{Name: "y", IfAbsent: true})
		a.link(eggs.Other, &wire.LinkFile{Name: "z", IfAbsent: true, KeepReserved: true})
		a.do(eggs.Other, a.unlinkVerb("y"), a.unlinkVerb("z"))
		want(b.update(eggs.Other, &wire.Register{Reserve: []*wire.ReservedName{{Name: "y", FreeSince: before}}}), "y")
		want(b.update(eggs.Other, reserving("x", "y", "z")), "z")
		want(a.update(eggs.Other, reserving("free")), "free")
		b.update(eggs.Invalid, reserving("a/b"))
	})
}

// TestDelegationExcludesOthers: no delegation is given beside another client's delegation, reservation or lock, nor
// soon after a recall.
func TestDelegationExcludesOthers(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		want := func(when string, delegated bool) {
			t.Helper()
			if b.delegated() != delegated {
				t.Fatalf("%s: delegated is %v", when, !delegated)
			}
			b.unregister(eggs.Other, false)
		}
		a.delegated()
		want("beside a delegation", false)
		a.create(eggs.Other, reserving("n"))
		want("beside a reservation", false)
		a.create(eggs.Other, &wire.Register{})
		want("beside a plain registration", true)
		a.lock(eggs.Other, flock("n", false))
		want("beside a lock", false)
		a.unregister(eggs.Other, false)
		exclusiveOperations["session reservation"](a, eggs.Other)
		want("beside a session's reservation", false)
		a.link(eggs.Other, &wire.LinkFile{Name: "n"})

		a.delegated()
		b.create(eggs.Locked, reserving("m"))
		a.unregister(eggs.Other, false)
		time.Sleep(9 * time.Second)
		want("after a recall", false)
		time.Sleep(time.Second)
		want("10 s after a recall", true)
	})
}

// TestFenceOfRegistration: nothing that names an ended registration has an effect, also after the client has registered
// again.
func TestFenceOfRegistration(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.create(eggs.Other, &wire.Register{})
		a.lock(eggs.Other, flock("db", true))
		a.fenced = true
		a.link(eggs.Other, &wire.LinkFile{Name: "db"})
		evict := &wire.Verb{Verb: &wire.Verb_Evict{Evict: &wire.Evict{Client: a.client}}}
		if n := b.do(eggs.Other, evict).GetEvicted().Registrations; n != 1 || a.heartbeat() != nil {
			t.Fatalf("%d registrations were evicted", n)
		}
		a.link(eggs.Evicted, &wire.LinkFile{Name: "db-journal"})
		a.fenced = false
		a.update(eggs.Evicted, &wire.Register{})
		a.lock(eggs.Evicted, flock("db", true))

		a.create(eggs.Other, &wire.Register{})
		a.number-- // late requests of the first registration
		a.update(eggs.Evicted, &wire.Register{Create: true})
		a.unregister(eggs.Other, false)
		a.fenced = true
		a.do(eggs.Evicted, a.unlinkVerb("db"))
		x.wantRegistered(a.client)
	})
}

// TestRemovalOfDirectoryInUse: a directory is removed only when no client is registered in it.
func TestRemovalOfDirectoryInUse(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.create(eggs.Other, &wire.Register{})
		b.delegated()
		b.lock(eggs.Other, flock("gone", true))
		x.rmdir(eggs.Locked)
		x.wantRecalls(recallRemoval, a.client, b.client)
		if st := a.heartbeat(); st.Recall != recallRemoval {
			t.Fatal(st)
		}
		a.update(eggs.Other, &wire.Register{Writing: []string{"out"}}) // in spite of the delegation
		b.unregister(eggs.NotEmpty, true)
		if st := b.heartbeat(); st.Recall != 0 || !st.Delegated {
			t.Fatal(st)
		}
		if text := x.rmdir(eggs.NotEmpty).Error.Text; !strings.Contains(text, `"out"`) || !strings.Contains(text, "host") {
			t.Error(text)
		}
		a.link(eggs.Other, &wire.LinkFile{Name: "out"})
		b.unregister(eggs.NotEmpty, true)
		a.do(eggs.Other, a.unlinkVerb("out"))
		x.rmdir(eggs.Locked)
		b.unregister(eggs.Other, true)
		a.update(eggs.Other, reserving("excl"))
		x.rmdir(eggs.NotEmpty)
		time.Sleep(33 * time.Second)
		x.rmdir(eggs.Other)
		a.create(eggs.ReadOnly, &wire.Register{})
		x.wantRegistered()
	})
}

// TestDelegationOfNewDirectory: it comes with CreateDirectory, and goes with the rollback.
func TestDelegationOfNewDirectory(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		var delegated bool
		if x.dir, delegated = x.mkdir(a.client, &wire.Delegate{Number: 7}); !delegated {
			t.Fatal("not delegated")
		}
		if st := a.heartbeat(); st.Number != 7 || !st.Delegated {
			t.Fatal(st)
		}
		x.step(eggs.Other, 0, &wire.Verb{Verb: &wire.Verb_UncreateDirectory{
			UncreateDirectory: &wire.UncreateDirectory{Id: x.dir},
		}})
		x.wantRegistered()
	})
}

// TestLocksBetweenClients: locks conflict by name, kind, range and mode, and a refusal changes nothing.
func TestLocksBetweenClients(t *testing.T) {
	posix := func(ranges ...*wire.LockRange) *wire.NameLocks {
		return &wire.NameLocks{Name: "f", Kind: wire.NameLocks_POSIX, Ranges: ranges}
	}
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.delegated()
		a.lock(eggs.Other, flock("stale", true))
		b.create(eggs.Other, &wire.Register{})
		b.lock(eggs.Locked, flock("f", false))
		if e := b.testLock(flock("f", false)).Error; eggs.Kind(e.GetKind()) != eggs.Locked {
			t.Fatal(e)
		}
		x.wantRecalls(recallDelegation, a.client, a.client)
		for range 2 {
			a.update(eggs.Other, &wire.Register{Delegation: wire.Register_RETURN, Locks: []*wire.NameLocks{
				flock("f", false), posix(&wire.LockRange{Start: 10, End: 19, Write: true, Pid: 77}),
			}})
		}
		for _, l := range []*wire.NameLocks{
			flock("stale", true), flock("f", false), flock("ff", true),
			posix(&wire.LockRange{End: 9, Write: true}, &wire.LockRange{Start: 20, End: 20, Write: true}),
		} {
			if c := b.lock(eggs.Other, l); c != nil {
				t.Fatalf("%v conflicts with %v", l, c)
			}
		}
		c := b.lock(eggs.Other, posix(&wire.LockRange{Start: 19, End: 19}))
		if c.GetClient() != a.client || c.Range.Pid != 77 || c.Process.GetHost() != "host" {
			t.Fatal(c)
		}
		if a.testLock(posix(&wire.LockRange{Start: 9, End: 9})).GetTestLock().GetConflict() == nil {
			t.Fatal("a refused SetLocks has replaced the locks")
		}
		if a.lock(eggs.Other, flock("f", true)) == nil {
			t.Fatal("a write lock beside a read lock")
		}
		b.lock(eggs.Other, &wire.NameLocks{Name: "f"})
		if c := a.lock(eggs.Other, flock("f", true)); c != nil {
			t.Fatal(c)
		}
		b.update(eggs.Conflict, &wire.Register{Delegation: wire.Register_RETURN, Locks: []*wire.NameLocks{flock("f", true)}})
		b.update(eggs.Invalid, &wire.Register{Locks: []*wire.NameLocks{flock("g", true)}})
		b.lock(eggs.Invalid, posix(&wire.LockRange{Start: 2, End: 1}))
		b.lock(eggs.Invalid, posix(&wire.LockRange{End: 5}, &wire.LockRange{Start: 5, End: 6}))
		b.lock(eggs.Invalid, nil)
	})
}

// TestFirstConflict compares the merge of two lists of ranges with a comparison of all pairs.
func TestFirstConflict(t *testing.T) {
	ranges := rapid.Custom(func(t *rapid.T) (all []*wire.LockRange) {
		at := uint64(0)
		for range rapid.IntRange(0, 5).Draw(t, "n") {
			x := &wire.LockRange{Start: at + rapid.Uint64Range(0, 3).Draw(t, "gap"), Write: rapid.Bool().Draw(t, "write")}
			x.End = x.Start + rapid.Uint64Range(0, 6).Draw(t, "length")
			all, at = append(all, x), x.End+1
		}
		return all
	})
	seed.Check(t, func(t *rapid.T) {
		held, wanted := ranges.Draw(t, "held"), ranges.Draw(t, "wanted")
		want := slices.IndexFunc(held, func(h *wire.LockRange) bool {
			return slices.ContainsFunc(wanted, func(w *wire.LockRange) bool {
				return max(h.Start, w.Start) <= min(h.End, w.End) && (h.Write || w.Write)
			})
		})
		if got := slices.Index(held, firstConflict(held, wanted)); got != want {
			t.Fatalf("range %d, want %d", got, want)
		}
	})
}

// TestArchive: the file becomes an owned snapshot whatever would refuse a link, and the name stays as it was.
func TestArchive(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		b.link(eggs.Other, &wire.LinkFile{Name: "taken"})
		b.do(eggs.Other, &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{
			Dir: x.dir, Policies: &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 1}},
		}}})
		b.link(eggs.Quota, &wire.LinkFile{Name: "free"})
		v := reserving("free")
		v.Delegation = wire.Register_WANT
		a.create(eggs.Other, v)
		for _, c := range []*registeredClient{a, b} {
			c.link(eggs.Other, &wire.LinkFile{Name: "free", Archive: true, IfAbsent: true})
		}
		b.link(eggs.Other, &wire.LinkFile{Name: "taken", Archive: true, Replaces: 1})
		for name, want := range map[string]string{"free": "1 owned|0|2 owned|0|", "taken": "1|2 owned|1 current|"} {
			got, files := "", []uint64{0}
			for _, e := range x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListSnapshots{
				ListSnapshots: &wire.ListSnapshots{Dir: x.dir, Name: name},
			}}).GetListSnapshots().Edges {
				if !slices.Contains(files, e.Target) {
					files = append(files, e.Target)
				}
				got += fmt.Sprint(slices.Index(files, e.Target))
				if e.Current {
					got += " current"
				} else if e.Owned {
					got += " owned"
				}
				got += "|"
			}
			if got != want {
				t.Errorf("%s has the edges %s, want %s", name, got, want)
			}
		}
		if g := x.list(&wire.ListRegistrations{}).Registrations[0]; !slices.Equal(g.Reserved, []string{"free"}) {
			t.Errorf("the reservation has ended: %v", g)
		}
	})
}

// TestWriteBehindBesideDelegation: taking a delegation recalls an exclusive lease, giving it up recalls none, and only
// the client that decides the directory's names may write behind.
func TestWriteBehindBesideDelegation(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		holder := uint64(100)
		behind := func(c *registeredClient, want bool) {
			t.Helper()
			time.Sleep(time.Second) // the last holder's lease lapses
			holder++
			browse := &wire.Browse{Dir: x.dir, Holder: holder, Client: c.client, Exclusive: true}
			x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Browse{Browse: browse}})
			time.Sleep(time.Second)
			l := x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Browse{Browse: browse}}).GetBrowse().GetLease()
			c.sequence++
			renewed := x.want(eggs.Other, &wire.ShardRequest{
				Session: c.session, Sequence: c.sequence, Client: c.client, Holder: holder,
				Verbs: c.linkVerbs(&wire.LinkFile{Name: "f"}),
			}).Lease
			if !l.GetExclusive() || l.Behind != want || renewed.GetBehind() != want {
				t.Fatalf("leases %v and %v, want write-behind %v", l, renewed, want)
			}
			x.recalls, x.recalled = nil, nil
		}
		behind(b, true)
		a.delegated()
		x.wantRecalls(0, holder)
		behind(a, true)
		behind(b, false)
		answer := reserving("n")
		answer.Delegation = wire.Register_RETURN
		a.update(eggs.Other, answer)
		x.wantRecalls(0)
		behind(b, false)
		behind(a, true)
		b.create(eggs.Other, reserving("m"))
		x.wantRecalls(0, holder)
	})
}

// TestRegistrationLimitRises: a home took open files in only 1,024 directories. The limit rises with the protocol, and
// not before. The text of the refusal is the released one, since sessions remember it.
func TestRegistrationLimitRises(t *testing.T) {
	withLowLimit(t, func(x *registeredShard, a, _ *registeredClient) {
		registered := 0
		for _, limit := range []int{1024, 16384} {
			for ; registered < limit; registered++ {
				if _, delegated := x.mkdir(a.client, &wire.Delegate{Number: 1}); !delegated {
					t.Fatalf("protocol %d refuses registration %d", x.version, registered+1)
				}
			}
			a.number++
			create := &wire.Verb{Verb: &wire.Verb_Register{Register: &wire.Register{Id: a.id(), Create: true}}}
			a.sequence++
			refusal := x.want(eggs.TooLarge, &wire.ShardRequest{
				Session: a.session, Sequence: a.sequence, Lowest: a.sequence, Client: a.client,
				Verbs: []*wire.Verb{create},
			}).Error
			want := fmt.Sprintf("the client writes or locks in %d directories of this shard; the limit is %[1]d", limit)
			if refusal.Text != want {
				t.Errorf("protocol %d refuses with %q, want %q", x.version, refusal.Text, want)
			}
			x.version = wire.ManyRegistrationsVersion
		}
		evict := &wire.Verb{Verb: &wire.Verb_Evict{Evict: &wire.Evict{Client: a.client}}}
		if n := a.do(eggs.Other, evict).GetEvicted().Registrations; int(n) != registered {
			t.Errorf("an eviction ends %d of %d registrations", n, registered)
		}
		a.create(eggs.Other, &wire.Register{})
	})
}

// TestUnusedIDsLimitRises: a home took only 4,096 new open files. The limit rises with the protocol, and not before.
func TestUnusedIDsLimitRises(t *testing.T) {
	withLowLimit(t, func(x *registeredShard, a, _ *registeredClient) {
		lease := func(want eggs.Kind, n uint32) {
			a.do(want, &wire.Verb{Verb: &wire.Verb_LeaseIds{LeaseIds: &wire.LeaseIds{Count: n}}})
		}
		lease(eggs.Other, MaxLeased)
		lease(eggs.TooLarge, 1)
		x.version = wire.ManyRegistrationsVersion
		for range maxUnusedIDs/MaxLeased - 1 {
			lease(eggs.Other, MaxLeased)
		}
		lease(eggs.TooLarge, 1)
	})
}

// TestRegistrationLimitIsExact: the cached bound refuses nothing after registrations have ended, and admits nothing
// after their end was rolled back. A replica without it would decide otherwise.
func TestRegistrationLimitIsExact(t *testing.T) {
	withLowLimit(t, func(x *registeredShard, a, _ *registeredClient) {
		var ends []*wire.Verb
		for range wire.MaxRegistrations {
			dir, _ := x.mkdir(a.client, &wire.Delegate{Number: 1})
			id := &wire.RegistrationId{Dir: dir, Client: a.client, Number: 1}
			ends = append(ends, &wire.Verb{Verb: &wire.Verb_Unregister{Unregister: &wire.Unregister{Id: id}}})
		}
		a.number++
		create := &wire.Verb{Verb: &wire.Verb_Register{Register: &wire.Register{Id: a.id(), Create: true}}}
		a.do(eggs.NotExist, ends[0], ends[1], create, a.unlinkVerb("missing"))
		a.create(eggs.TooLarge, &wire.Register{})
		a.do(eggs.Other, ends[0])
		a.create(eggs.Other, &wire.Register{})
		if _, delegated := x.mkdir(a.client, &wire.Delegate{Number: 1}); delegated {
			t.Error("the client has exceeded its limit")
		}
	})
}

// TestRegistrationLimits: each limit refuses the request whole, and the listing pages through everything.
func TestRegistrationLimits(t *testing.T) {
	withLowLimit(t, func(x *registeredShard, a, b *registeredClient) {
		first, many := x.dir, &wire.Register{}
		for i := range wire.MaxRegisteredNames {
			many.Writing = append(many.Writing, fmt.Sprint(i))
		}
		b.create(eggs.Other, many)
		b.update(eggs.TooLarge, reserving("n"))
		b.lock(eggs.TooLarge, flock("n", true))
		b.create(eggs.Other, reserving("n"))
		b.lock(eggs.TooLarge, &wire.NameLocks{Name: "n", Ranges: make([]*wire.LockRange, wire.MaxLockRanges+1)})
		a.update(eggs.Invalid, &wire.Register{Create: true})
		a.number++
		a.update(eggs.TooLarge, &wire.Register{Create: true, Process: &wire.Process{MountPoint: make([]byte, 9000)}})
		for i := range wire.MaxRegistrations + 1 {
			if _, delegated := x.mkdir(a.client, &wire.Delegate{Number: 1}); delegated != (i < wire.MaxRegistrations) {
				t.Fatalf("directory %d: delegated is %v", i, delegated)
			}
		}
		a.create(eggs.TooLarge, &wire.Register{})

		q, n := &wire.ListRegistrations{Client: a.client, Limit: 500}, 0
		for end := false; !end; {
			page := x.list(q)
			n, end, q.After = n+len(page.Registrations), page.End, page.Registrations[len(page.Registrations)-1].Id
		}
		if got := x.list(&wire.ListRegistrations{Dir: first}).Registrations; n != wire.MaxRegistrations || len(got) != 1 {
			t.Fatalf("%d of the client, %v in the directory", n, got)
		}
		if got := x.list(&wire.ListRegistrations{Dir: first, After: q.After}); len(got.Registrations) > 0 || !got.End {
			t.Fatal(got)
		}
	})
}

// TestOldEntryRespectsRegistration: an entry that was prepared before the upgrade to protocol 8 respects a registration
// that is applied before it.
func TestOldEntryRespectsRegistration(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.delegated()
		x.version = wire.RegistrationVersion - 1
		x.rmdir(eggs.Locked)
		b.link(eggs.Locked, &wire.LinkFile{Name: "n", IfAbsent: true})
	})
}
