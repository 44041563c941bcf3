package lease

import (
	"fmt"
	"math"
	"testing"
	"time"

	"eggsfs/eggs"
)

// testCache is a holder's cache with a clock that a test sets.
type testCache struct {
	*Cache[attr]
	t     *testing.T
	clock time.Duration
	pause time.Duration // the process is stopped for so long when it reads the clock
}

func newTestCache(t *testing.T) *testCache {
	c := &testCache{t: t}
	c.Cache = NewCache(func() time.Duration {
		c.clock += c.pause
		return c.clock
	}, func(a *attr) int64 { return int64(a.version) })
	return c
}

var firstLease = Stand{Term: 1, Generation: 1}

// told is what a leader tells of the whole first directory, at a version: its attributes, and one name that leads to a
// file.
func told(version uint64) Told[attr] {
	return Told[attr]{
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

// lease has the leader tell of the directory.
func (c *testCache) lease(version uint64) { c.Told(c.Ask(), firstLease, told(version)) }

// name fails the test unless the cache says that of the name.
func (c *testCache) name(want Answer, version uint64) {
	c.t.Helper()
	e, got, _ := c.Lookup(modelDirs[0], "name", eggs.NameHash("name"))
	if got != want || got != Unknown && e.Target != modelFile(version) {
		c.t.Fatalf("the name is version %d, %d; it should be %d, %d", eggs.InodeID(e.Target).Number(), got, version, want)
	}
}

// attr fails the test unless the cache says that of an inode's attributes.
func (c *testCache) attr(inode uint64, want Answer, version uint64) {
	c.t.Helper()
	a, got, _ := c.Attr(inode)
	if got != want || got != Unknown && a.version != version {
		c.t.Fatalf("the attributes are version %d, %d; they should be %d, %d", a.version, got, version, want)
	}
}

var ownName = []Touch{{modelDirs[0], "name"}}

// outcome is what the leader tells of a change that gave the name another file.
func outcome(version uint64) *Outcome[attr] {
	return &Outcome[attr]{
		Stand: firstLease, Dir: modelDirs[0], Names: []Entry[attr]{entry("name", version, &attr{version})},
		Attrs: map[uint64]*attr{modelDirs[0]: {version}},
	}
}

// TestOwnChange: while a change of this client is on its way, others may see what it does. So the client knows nothing
// of what it is about, the directory's times included.
func TestOwnChange(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	c.name(Known, 1)
	o := c.Change(ownName)
	c.name(Unknown, 0)
	if _, _, known, _ := c.List(modelDirs[0], 0, 10); known != Unknown {
		t.Fatal("the directory can be listed")
	}
	c.attr(modelDirs[0], Unknown, 0)
	o.End(outcome(2))
	c.name(Known, 2)
	c.attr(modelDirs[0], Known, 2)
}

// TestOwnChangeOvertakesAnswer: one thread asks before another one changes the same, and is answered later.
func TestOwnChangeOvertakesAnswer(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	during, after := c.Ask(), c.Ask()
	o := c.Change(ownName)
	c.Told(during, firstLease, told(1))
	c.name(Unknown, 0)
	c.attr(modelDirs[0], Unknown, 0)
	o.End(outcome(2))
	c.Told(after, firstLease, told(1))
	c.name(Known, 2)
	c.attr(modelDirs[0], Known, 2)
}

// TestOwnChangeOvertakesListing: a listing lacks a name that this client has made meanwhile.
func TestOwnChangeOvertakesListing(t *testing.T) {
	c := newTestCache(t)
	q := c.Ask()
	c.Change(ownName).End(nil)
	c.Told(q, firstLease, Told[attr]{Dir: modelDirs[0], To: math.MaxUint64})
	c.name(Unknown, 0)
}

// TestTwoOwnChanges: the answers to two changes of one name may come in any order.
func TestTwoOwnChanges(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	first, second := c.Change(ownName), c.Change(ownName)
	second.End(outcome(3))
	c.name(Unknown, 0)
	first.End(outcome(2))
	c.name(Unknown, 0)
	c.attr(modelDirs[0], Known, 3)
}

// TestUntoldChange: of two changes at a time, the later one was told nothing, since its first answer was lost.
func TestUntoldChange(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	first, second := c.Change(ownName), c.Change([]Touch{{modelDirs[0], "other"}})
	second.End(nil)
	first.End(outcome(2))
	c.attr(modelDirs[0], Unknown, 0)
}

// TestRecallOvertakesAnswer: a recall arrives before the answer that gave the lease.
func TestRecallOvertakesAnswer(t *testing.T) {
	c := newTestCache(t)
	q := c.Ask()
	c.Recall(modelDirs[:1])
	c.Told(q, firstLease, told(1))
	c.name(Unknown, 0)

	q = c.Ask()
	c.Recall([]uint64{modelFile(1)})
	c.Told(q, firstLease, told(1))
	c.name(Known, 1)
	c.attr(modelFile(1), Unknown, 0)
}

// TestRecallOvertakesOutcome: a recall arrives before the answer to this client's own change.
func TestRecallOvertakesOutcome(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	o := c.Change(ownName)
	c.Recall(modelDirs[:1])
	c.lease(3)
	o.End(outcome(2))
	c.name(Unknown, 0)

	c = newTestCache(t)
	c.lease(1)
	o = c.Change([]Touch{{Inode: modelFile(1)}})
	c.Recall(modelDirs[:1]) // later changes of the file recall nothing, until the directory is leased again
	c.lease(1)
	o.End(&Outcome[attr]{Stand: firstLease, Attrs: map[uint64]*attr{modelFile(1): {2}}})
	c.attr(modelFile(1), Unknown, 0)
}

// TestOutcomeOlderThanLease: a program changes a file whose directory is not leased. Before the answer comes, somebody
// else changes the file, of which nobody is told, and the directory is leased.
func TestOutcomeOlderThanLease(t *testing.T) {
	c := newTestCache(t)
	o := c.Change([]Touch{{Inode: modelFile(1)}})
	c.lease(1)
	o.End(&Outcome[attr]{Stand: firstLease, Attrs: map[uint64]*attr{modelFile(1): {2}}})
	c.attr(modelFile(1), Unknown, 0)
}

// TestChangeAfterNewLeaderAsked: a new leader asks for all that was shown. The holder still trusts the lease of the last
// one, and must not show more.
func TestChangeAfterNewLeaderAsked(t *testing.T) {
	c, dir := newTestCache(t), modelDirs[0]
	sole := told(1)
	sole.Exclusive, sole.Behind = true, true
	show := func() (any bool) {
		t.Helper()
		name, _ := c.Ahead(dir, []string{"name"}, func(now []Entry[attr], a attr) *Plan[attr] {
			return &Plan[attr]{Names: now, Attr: &a}
		})
		times, _ := c.AttrAhead(dir, func(a attr) *attr { return &a })
		for _, o := range []*OwnChange[attr]{name, times} {
			if (o != nil) != c.MayShow(dir) {
				t.Fatal("names, attributes and MayShow differ")
			}
			if o != nil {
				o.End(&Outcome[attr]{Stand: firstLease})
				any = true
			}
		}
		return any
	}
	c.Told(c.Ask(), firstLease, sole)
	c.Seal(firstLease.Group, firstLease.Term)
	if !show() {
		t.Error("a recall of the same leader ends more than it names")
	}
	c.Seal(firstLease.Group, firstLease.Term+1)
	if show() {
		t.Error("a change is shown after the answer to a new leader")
	}
	c.name(Known, 1)
	c.Told(c.Ask(), Stand{Term: firstLease.Term + 1, Generation: 1}, sole)
	if !show() {
		t.Error("the new leader's lease does not let changes be shown")
	}
}

// TestShownAttributes: a caller is told of a change whose answer is on its way still. Nothing older is said later, also
// when the answer gives no lease, or comes too late for one.
func TestShownAttributes(t *testing.T) {
	dir := modelDirs[0]
	for name, answer := range map[string]func(c *testCache, q Question){
		"lease":    func(c *testCache, q Question) { c.Told(q, firstLease, told(4)) },
		"unleased": func(c *testCache, q Question) { c.Unleased(q, dir, &attr{4}) },
		"late": func(c *testCache, q Question) {
			c.forgotten = c.events + 1
			c.Told(q, firstLease, told(4))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newTestCache(t)
			sole := told(1)
			sole.Exclusive = true
			c.Told(c.Ask(), firstLease, sole)
			first, second := c.Change(ownName), c.Change([]Touch{{dir, "other"}})
			answer(c, c.Ask())
			if a, known, _ := c.Attr(dir); known != Unknown && a.version < 4 {
				t.Errorf("version %d is known after a caller was told of 4", a.version)
			}
			first.End(outcome(3))
			if a, known, _ := c.Attr(dir); known != Unknown && a.version < 4 {
				t.Errorf("version %d is known after an earlier change, and a caller was told of 4", a.version)
			}
			second.End(nil)
		})
	}
}

// TestPause: a process that was stopped for longer than Trust knows nothing by itself, also when it was stopped in the
// middle of a look-up.
func TestPause(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	c.clock += Trust - 1
	c.name(Known, 1)
	c.clock++
	c.name(Lapsed, 1)
	c.Renewed(c.Ask(), firstLease)
	c.name(Known, 1)
	c.pause = Trust
	c.name(Lapsed, 1)
}

// TestDelayedAnswer: an answer that took long extends the leases from when the question was sent.
func TestDelayedAnswer(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	q := c.Ask()
	c.clock += Trust
	c.Renewed(q, firstLease)
	c.name(Lapsed, 1)
	c.Again(&q)
	c.Renewed(q, firstLease)
	c.name(Known, 1)
}

// TestVoidLeases: leases of an earlier term or generation do not come back, whatever is renewed later.
func TestVoidLeases(t *testing.T) {
	for _, next := range []Stand{{Term: 2, Generation: 1}, {Term: 1, Generation: 2}} {
		c := newTestCache(t)
		c.lease(1)
		c.Renewed(c.Ask(), next)
		c.name(Unknown, 0)
		c.lease(1)
		c.name(Unknown, 0)
	}
}

// TestNamesThatAreNotThere: a name that was looked up in vain is not listed later.
func TestNamesThatAreNotThere(t *testing.T) {
	c := newTestCache(t)
	c.Told(c.Ask(), firstLease, Told[attr]{Dir: modelDirs[0], Only: true, Names: []Entry[attr]{entry("none", 0, nil)}})
	c.lease(1)
	all, end, known, _ := c.List(modelDirs[0], 0, 10)
	if known != Known || !end || len(all) != 1 || all[0].Name != "name" {
		t.Fatal(fmt.Sprint(all), end, known)
	}
}

// TestMarksOfStuckChange: a change waits for a shard that takes nothing, and a million others come and go meanwhile. What
// is remembered for the first one stays small, and its answer is worth nothing in the end.
func TestMarksOfStuckChange(t *testing.T) {
	c := newTestCache(t)
	c.lease(1)
	stuck, asked := c.Change(ownName), c.Ask()
	for i := range uint64(10 * maxMarks) {
		c.Change([]Touch{{modelDirs[0], fmt.Sprint(i)}}).End(nil)
	}
	if n := len(c.marks); n > 2*maxMarks {
		t.Errorf("%d marks are kept", n)
	}
	c.Told(asked, firstLease, told(1)) // it lacks the other names
	if _, known, _ := c.Lookup(modelDirs[0], "7", eggs.NameHash("7")); known != Unknown {
		t.Error("a name that was changed after the question is known to be free")
	}
	stuck.End(outcome(2))
	c.name(Unknown, 0)
	c.lease(2)
	c.name(Known, 2)
}
