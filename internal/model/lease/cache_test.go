package lease

import (
	"fmt"
	"math"
	"testing"
	"time"

	"eggsfs/eggs"
)

// testCache is a Cache with a fake clock.
type testCache struct {
	*Cache[attr]
	t     *testing.T
	clock time.Duration
	pause time.Duration // how long the process pauses whenever it reads the clock
}

func newTestCache(t *testing.T) *testCache {
	c := &testCache{t: t}
	c.Cache = NewCache(func() time.Duration {
		c.clock += c.pause
		return c.clock
	}, func(a *attr) int64 { return int64(a.version) })
	return c
}

var firstLease = Epoch{Term: 1, Generation: 1}

// reply is a leader's reply for the whole first directory at a version: its attributes, and one file.
func reply(version uint64) Reply[attr] {
	return Reply[attr]{
		Dir: modelDirs[0], Attr: &attr{version}, To: math.MaxUint64,
		Names: []Entry[attr]{entry("name", version, &attr{version})},
	}
}

func entry(name string, version uint64, a *attr) Entry[attr] {
	e := Entry[attr]{Name: name, Hash: eggs.NameHash(name), Attr: a}
	if version != 0 {
		e.Target = modelFile(version)
	}
	return e
}

// lease caches the directory at a version.
func (c *testCache) lease(version uint64) { c.Granted(c.Begin(), firstLease, reply(version)) }

// name checks the cached state of the name.
func (c *testCache) name(want State, version uint64) {
	c.t.Helper()
	e, got, _ := c.Lookup(modelDirs[0], "name", eggs.NameHash("name"))
	if got != want || got != Miss && e.Target != modelFile(version) {
		c.t.Fatalf("the name is version %d, %d; it should be %d, %d", eggs.InodeID(e.Target).Number(), got, version, want)
	}
}

// attr checks the cached attributes of an inode.
func (c *testCache) attr(inode uint64, want State, version uint64) {
	c.t.Helper()
	a, got, _ := c.Attr(inode)
	if got != want || got != Miss && a.version != version {
		c.t.Fatalf("the attributes are version %d, %d; they should be %d, %d", a.version, got, version, want)
	}
}

var ownName = []Touch{{Inode: modelDirs[0], Name: "name"}}

// outcome is the result of a change that gave the name another file.
func outcome(version uint64) *Outcome[attr] {
	return &Outcome[attr]{
		Epoch: firstLease, Dir: modelDirs[0], Names: []Entry[attr]{entry("name", version, &attr{version})},
		Attrs: map[uint64]*attr{modelDirs[0]: {version}},
	}
}

// TestLocalChange: other clients may already see a change that is in flight. So what it touches is invalid, including
// the directory's times.
func TestLocalChange(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	c.name(Hit, 1)
	o := c.Change(ownName)
	c.name(Miss, 0)
	if _, _, state, _ := c.List(modelDirs[0], 0, 10); state != Miss {
		t.Fatal("the directory can be listed")
	}
	c.attr(modelDirs[0], Miss, 0)
	o.End(outcome(2))
	c.name(Hit, 2)
	c.attr(modelDirs[0], Hit, 2)
}

// TestLocalChangeOvertakesReply: one goroutine reads a name before another one changes it, and gets its reply later.
func TestLocalChangeOvertakesReply(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	during, after := c.Begin(), c.Begin()
	o := c.Change(ownName)
	c.Granted(during, firstLease, reply(1))
	c.name(Miss, 0)
	c.attr(modelDirs[0], Miss, 0)
	o.End(outcome(2))
	c.Granted(after, firstLease, reply(1))
	c.name(Hit, 2)
	c.attr(modelDirs[0], Hit, 2)
}

// TestLocalChangeOvertakesListing: a listing lacks a name that this client has created meanwhile.
func TestLocalChangeOvertakesListing(t *testing.T) {
	c := newTestCache(t)
	q := c.Begin()
	c.Change(ownName).End(nil)
	c.Granted(q, firstLease, Reply[attr]{Dir: modelDirs[0], To: math.MaxUint64})
	c.name(Miss, 0)
}

// TestTwoLocalChanges: the replies to two changes of one name may arrive in any order.
func TestTwoLocalChanges(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	first, second := c.Change(ownName), c.Change(ownName)
	second.End(outcome(3))
	c.name(Miss, 0)
	first.End(outcome(2))
	c.name(Miss, 0)
	c.attr(modelDirs[0], Hit, 3)
}

// TestChangeWithoutOutcome: of two concurrent changes, the later one has no outcome, since its first reply was lost.
func TestChangeWithoutOutcome(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	first, second := c.Change(ownName), c.Change([]Touch{{Inode: modelDirs[0], Name: "other"}})
	second.End(nil)
	first.End(outcome(2))
	c.attr(modelDirs[0], Miss, 0)
}

// TestRecallOvertakesReply: a recall arrives before the reply that granted the lease.
func TestRecallOvertakesReply(t *testing.T) {
	c := newTestCache(t)
	q := c.Begin()
	c.Recall(modelDirs[:1])
	c.Granted(q, firstLease, reply(1))
	c.name(Miss, 0)

	q = c.Begin()
	c.Recall([]uint64{modelFile(1)})
	c.Granted(q, firstLease, reply(1))
	c.name(Hit, 1)
	c.attr(modelFile(1), Miss, 0)
}

// TestRecallOvertakesOutcome: a recall arrives before the reply to this client's own change.
func TestRecallOvertakesOutcome(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	o := c.Change(ownName)
	c.Recall(modelDirs[:1])
	c.lease(3)
	o.End(outcome(2))
	c.name(Miss, 0)

	c = newTestCache(t)
	c.lease(1)
	o = c.Change([]Touch{{Inode: modelFile(1)}})
	c.Recall(modelDirs[:1]) // later changes of the file recall nothing, until the directory is leased again
	c.lease(1)
	o.End(&Outcome[attr]{Epoch: firstLease, Attrs: map[uint64]*attr{modelFile(1): {2}}})
	c.attr(modelFile(1), Miss, 0)
}

// TestOutcomeOlderThanLease: a program changes a file whose directory is not leased. Before the reply arrives, another
// client changes the file without causing a recall, and the directory is leased.
func TestOutcomeOlderThanLease(t *testing.T) {
	c := newTestCache(t)
	o := c.Change([]Touch{{Inode: modelFile(1)}})
	c.lease(1)
	o.End(&Outcome[attr]{Epoch: firstLease, Attrs: map[uint64]*attr{modelFile(1): {2}}})
	c.attr(modelFile(1), Miss, 0)
}

// TestSeal: a new leader requests a flush. The holder still trusts the previous leader's lease,
// but must apply no more changes locally.
func TestSeal(t *testing.T) {
	c, dir := newTestCache(t), modelDirs[0]
	exclusive := reply(1)
	exclusive.Exclusive, exclusive.WriteBehind = true, true
	show := func() (any bool) {
		t.Helper()
		name, _ := c.ApplyLocally(dir, []string{"name"}, func(now []Entry[attr], a attr) *Plan[attr] {
			return &Plan[attr]{Names: now, Attr: &a}
		})
		times, _ := c.ApplyAttrLocally(dir, false, func(a attr) *attr { return &a })
		for _, o := range []*LocalChange[attr]{name, times} {
			if (o != nil) != c.CanApplyLocally(dir) {
				t.Fatal("names, attributes and CanApplyLocally differ")
			}
			if o != nil {
				o.End(&Outcome[attr]{Epoch: firstLease})
				any = true
			}
		}
		return any
	}
	c.Granted(c.Begin(), firstLease, exclusive)
	c.Seal(firstLease.Group, firstLease.Term)
	if !show() {
		t.Error("a recall of the same leader ends more than it names")
	}
	c.Seal(firstLease.Group, firstLease.Term+1)
	if show() {
		t.Error("a change is applied locally after the flush for a new leader")
	}
	c.name(Hit, 1)
	c.Granted(c.Begin(), Epoch{Term: firstLease.Term + 1, Generation: 1}, exclusive)
	if !show() {
		t.Error("the new leader's lease does not allow write-behind")
	}
}

// TestObservedAttributes: a caller sees the effect of a change that is still in flight. The cache serves nothing older
// afterwards, even if the reply grants no lease or is stale.
func TestObservedAttributes(t *testing.T) {
	dir := modelDirs[0]
	for name, answer := range map[string]func(c *testCache, q Request){
		"lease":    func(c *testCache, q Request) { c.Granted(q, firstLease, reply(4)) },
		"unleased": func(c *testCache, q Request) { c.Denied(q, dir, &attr{4}) },
		"late": func(c *testCache, q Request) {
			c.sweptAt = c.events + 1
			c.Granted(q, firstLease, reply(4))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCache(t)
			exclusive := reply(1)
			exclusive.Exclusive = true
			c.Granted(c.Begin(), firstLease, exclusive)
			first, second := c.Change(ownName), c.Change([]Touch{{Inode: dir, Name: "other"}})
			answer(c, c.Begin())
			if a, state, _ := c.Attr(dir); state != Miss && a.version < 4 {
				t.Errorf("version %d is known after a caller has seen 4", a.version)
			}
			first.End(outcome(3))
			if a, state, _ := c.Attr(dir); state != Miss && a.version < 4 {
				t.Errorf("version %d is known after an earlier change, and a caller has seen 4", a.version)
			}
			second.End(nil)
		})
	}
}

// TestPause: a process that was paused for longer than Trust has no valid leases, even if it paused during a lookup.
func TestPause(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	c.clock += Trust - 1
	c.name(Hit, 1)
	c.clock++
	c.name(Expired, 1)
	c.Renewed(c.Begin(), firstLease)
	c.name(Hit, 1)
	c.pause = Trust
	c.name(Expired, 1)
}

// TestDelayedReply: a slow reply extends the leases from when the request was sent.
func TestDelayedReply(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	q := c.Begin()
	c.clock += Trust
	c.Renewed(q, firstLease)
	c.name(Expired, 1)
	c.Resend(&q)
	c.Renewed(q, firstLease)
	c.name(Hit, 1)
}

// TestVoidLeases: no renewal revives the leases of an earlier term or generation.
func TestVoidLeases(t *testing.T) {
	for _, next := range []Epoch{{Term: 2, Generation: 1}, {Term: 1, Generation: 2}} {
		c := newTestCache(t)
		c.lease(1)
		c.Renewed(c.Begin(), next)
		c.name(Miss, 0)
		c.lease(1)
		c.name(Miss, 0)
	}
}

// TestNegativeLookup: a cached negative lookup does not appear in a listing.
func TestNegativeLookup(t *testing.T) {
	c := newTestCache(t)
	c.Granted(c.Begin(), firstLease, Reply[attr]{Dir: modelDirs[0], Only: true, Names: []Entry[attr]{entry("none", 0, nil)}})
	c.lease(1)
	all, end, state, _ := c.List(modelDirs[0], 0, 10)
	if state != Hit || !end || len(all) != 1 || all[0].Name != "name" {
		t.Fatal(fmt.Sprint(all), end, state)
	}
}

// TestMarksOfStuckChange: a change waits for an unavailable shard while many others complete. The marks stay bounded,
// and its outcome is discarded.
func TestMarksOfStuckChange(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	stuck, asked := c.Change(ownName), c.Begin()
	for i := range uint64(10 * maxMarks) {
		c.Change([]Touch{{Inode: modelDirs[0], Name: fmt.Sprint(i)}}).End(nil)
	}
	if n := len(c.marks); n > 2*maxMarks {
		t.Errorf("%d marks are kept", n)
	}
	c.Granted(asked, firstLease, reply(1)) // it lacks the other names
	if _, state, _ := c.Lookup(modelDirs[0], "7", eggs.NameHash("7")); state != Miss {
		t.Error("a name that was changed after the request is known to be free")
	}
	stuck.End(outcome(2))
	c.name(Miss, 0)
	c.lease(2)
	c.name(Hit, 2)
}

// After a chmod of a file that had moved to a directory of another shard, its attributes were cached under the lease of
// that directory. The file's shard did not recall them, so other clients' changes stayed invisible.
func TestChangeOfFileInAnotherShard(t *testing.T) {
	c, file := newTestCache(t), modelFile(1)
	listing := reply(1)
	listing.Names[0].Attr = nil
	c.Granted(c.Begin(), firstLease, listing)
	change := func(group uint32) {
		c.Change([]Touch{{Inode: file}}).End(&Outcome[attr]{
			Group: group, Term: 1, Generation: 1, Attrs: map[uint64]*attr{file: {2}},
		})
	}
	change(firstLease.Group + 1)
	c.attr(file, Miss, 0)
	change(firstLease.Group)
	c.attr(file, Hit, 2)
}
