package cdc

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func makeSnapshot(dir uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_MakeSnapshot{MakeSnapshot: &wire.MakeSnapshot{Root: dir, Name: name}}}
}

func expiring(dir uint64, name string, after time.Duration) *wire.CdcRequest {
	r := makeSnapshot(dir, name)
	r.GetMakeSnapshot().ExpireAfterNs = int64(after)
	return r
}

func removeSnapshot(dir uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_RemoveSnapshot{
		RemoveSnapshot: &wire.RemoveSnapshot{Root: dir, Name: name},
	}}
}

func holdSnapshot(dir uint64, name string, held bool) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_HoldSnapshot{
		HoldSnapshot: &wire.HoldSnapshot{Root: dir, Name: name, Release: !held},
	}}
}

func scheduleSnapshots(dir uint64, periods ...*wire.ScheduledPeriod) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_ScheduleSnapshots{
		ScheduleSnapshots: &wire.SnapshotSchedule{Root: dir, Periods: periods},
	}}
}

func every(period string, keep uint32) *wire.ScheduledPeriod {
	return &wire.ScheduledPeriod{Name: period, Keep: keep}
}

func withKey(key uint64, r *wire.CdcRequest) *wire.CdcRequest {
	r.Key = key
	return r
}

func snapshotNames(c *wire.SnapshotCatalog) string {
	var names []string
	for _, s := range c.Snapshots {
		names = append(names, s.Name)
	}
	return strings.Join(names, " ")
}

// catalogMachine is a machine whose shards agree to everything.
type catalogMachine struct {
	*loneMachine
	session, sequence uint64
}

func newCatalogMachine(t *testing.T) *catalogMachine {
	c := &catalogMachine{loneMachine: newLoneMachine(t)}
	c.at("2026-12-27 22:30") // a Sunday
	return c
}

// at sets the clock, in UTC.
func (c *catalogMachine) at(when string) {
	t, err := time.Parse("2006-01-02 15:04", when)
	if err != nil {
		c.t.Fatal(err)
	}
	c.clock = t.UnixNano()
	c.session = c.open()
}

func (c *catalogMachine) numbered(r *wire.CdcRequest) *wire.CdcRequest {
	c.sequence++
	r.Session, r.Sequence, r.Lowest = c.session, c.sequence, c.sequence
	return r
}

func (c *catalogMachine) openEpoch() uint64 { return c.apply(&wire.CdcEntry{OpenEpoch: true}).reply.Id }

// runSchedules commits an epoch without requests.
func (c *catalogMachine) runSchedules() { c.apply(&wire.CdcEntry{CommitEpoch: c.openEpoch()}) }

// want runs a request to its end. It fails unless the reply is of that kind, and has the text.
func (c *catalogMachine) want(r *wire.CdcRequest, k eggs.Kind, text string) *wire.CdcReply {
	c.t.Helper()
	entry := &wire.CdcEntry{Begin: []*wire.CdcRequest{c.numbered(r)}}
	if r.GetMakeSnapshot() != nil {
		entry.CommitEpoch = c.openEpoch()
	}
	a := c.apply(entry)
	if a.txn != nil {
		a.reply = &wire.CdcReply{Id: cmp.Or(a.txn.rec.Id, r.GetRmdir().GetTarget())}
		c.done(a.txn.id, a.reply)
	}
	if kind(a.reply) != k || !strings.Contains(fmt.Sprint(a.reply.Error.AsError()), text) {
		c.t.Fatalf("%v: got %v, want %v with %q", r, a.reply, k, text)
	}
	c.checkInvariants()
	return a.reply
}

func (c *catalogMachine) must(r *wire.CdcRequest) *wire.CdcReply {
	c.t.Helper()
	return c.want(r, eggs.Other, "")
}

func (c *catalogMachine) wantListed(names string) {
	c.t.Helper()
	if c.checkInvariants(); snapshotNames(c.m.Catalog()) != names {
		c.t.Fatalf("listed are %q, want %q", snapshotNames(c.m.Catalog()), names)
	}
}

// TestEpochAndTransactions: a transaction changes two shards at different times, so none may overlap an epoch's start.
func TestEpochAndTransactions(t *testing.T) {
	c := newCatalogMachine(t)
	unfinished := c.apply(&wire.CdcEntry{Begin: []*wire.CdcRequest{c.numbered(mkdir(root, "a"))}}).txn
	if a := c.apply(&wire.CdcEntry{OpenEpoch: true}); kind(a.reply) != eggs.Busy {
		t.Fatalf("an epoch was opened during a transaction: %v", a.reply)
	}
	c.done(unfinished.id, &wire.CdcReply{Id: unfinished.rec.Id})
	r := c.numbered(makeSnapshot(root, "s"))
	commit := func(epoch uint64) *wire.CdcReply {
		return c.apply(&wire.CdcEntry{CommitEpoch: epoch, Begin: []*wire.CdcRequest{r}}).reply
	}
	for what, meanwhile := range map[string]func(epoch uint64){
		"a transaction": func(uint64) {
			c.done(c.begin(rename(root, "x", unfinished.rec.Id, "x", false), c.open(), 1, 1).txn.id, &wire.CdcReply{})
		},
		"a later epoch":   func(uint64) { c.openEpoch() },
		"its abandonment": func(epoch uint64) { c.apply(&wire.CdcEntry{AbandonEpoch: epoch}) },
	} {
		epoch := c.openEpoch()
		if meanwhile(epoch); kind(commit(epoch)) != eggs.Busy {
			t.Errorf("an epoch was committed after %s", what)
		}
	}
	c.wantListed("")
	first, again := commit(c.openEpoch()), commit(c.openEpoch())
	if c.wantListed("s"); first.Snapshot == nil || again.Snapshot.GetEpoch() != first.Snapshot.Epoch {
		t.Errorf("the request got %v, and its repetition %v", first, again)
	}
}

// TestCatalogChangesSpoilCuts: a backup compares the next transaction's number before and after it pins the groups. It
// must not get a catalog that lists a snapshot with shards from before its epoch, or from after its removal.
func TestCatalogChangesSpoilCuts(t *testing.T) {
	c := newCatalogMachine(t)
	for i, entry := range []*wire.CdcEntry{
		{OpenEpoch: true},
		{CommitEpoch: 1, Begin: []*wire.CdcRequest{c.numbered(makeSnapshot(root, "a")), c.numbered(expiring(root, "b", 1))}},
		{Begin: []*wire.CdcRequest{c.numbered(removeSnapshot(root, "a"))}},
		{ExpireSnapshots: true},
	} {
		before := loadState(c.state).NextTransaction
		if c.apply(entry); loadState(c.state).NextTransaction == before {
			t.Errorf("entry %d has used no number", i)
		}
	}
	if c.wantListed(""); c.m.Catalog().Removals != 2 {
		t.Errorf("%d removals are counted", c.m.Catalog().Removals)
	}
}

// TestSnapshotRefusals: each refusal names its cause.
func TestSnapshotRefusals(t *testing.T) {
	c := newCatalogMachine(t)
	c.must(makeSnapshot(root, "operator"))
	c.must(withKey(1, makeSnapshot(root, "mine")))
	replaced := removeSnapshot(root, "mine")
	replaced.GetRemoveSnapshot().Epoch = 1
	nowhere := uint64(eggs.MakeInodeID(eggs.KindDirectory, 1<<30))
	c.want(makeSnapshot(root, "1h"), eggs.Invalid, "begin with a letter")
	c.want(makeSnapshot(root, "a/b"), eggs.Invalid, "only ASCII")
	c.want(makeSnapshot(root, "daily-20261229-0000"), eggs.Invalid, "reserved for schedules")
	c.want(expiring(root, "s", -1), eggs.Invalid, "negative")
	c.want(makeSnapshot(root, "mine"), eggs.Exist, "already has")
	c.want(makeSnapshot(nowhere, "s"), eggs.NotExist, "")
	c.want(makeSnapshot(uint64(eggs.MakeInodeID(eggs.KindFile, 1)), "s"), eggs.NotDir, "")
	c.want(removeSnapshot(root, "s"), eggs.NotExist, "no such snapshot")
	c.want(replaced, eggs.NotExist, "no such snapshot")
	c.want(withKey(1, removeSnapshot(root, "operator")), eggs.Permission, "cluster key")
	c.want(withKey(2, removeSnapshot(root, "mine")), eggs.Permission, "another key")
	c.want(withKey(2, holdSnapshot(root, "mine", true)), eggs.Permission, "another key")
	c.want(scheduleSnapshots(root), eggs.NotExist, "no schedule")
	c.want(scheduleSnapshots(nowhere, every("daily", 1)), eggs.NotExist, "")
	c.want(scheduleSnapshots(root, every("yearly", 1)), eggs.Invalid, "hourly, daily, weekly")
	c.want(scheduleSnapshots(root, every("daily", 0)), eggs.Invalid, "at least one")
	c.want(scheduleSnapshots(root, every("daily", 1), every("daily", 2)), eggs.Invalid, "each once")
	c.want(scheduleSnapshots(root, every("daily", maxScheduled), every("hourly", 1)), eggs.TooLarge, "the limit is 512")
	c.wantListed("mine operator")
}

// TestSnapshotLimits: each limit refuses exactly at its value. What restricted keys and schedules have never prevents
// an operator's snapshot.
func TestSnapshotLimits(t *testing.T) {
	type snapshot = wire.NamedSnapshot
	for _, c := range []struct {
		text  string
		key   uint64
		limit int
		ith   func(i uint64) *snapshot
	}{
		{"this key has", 1, maxSnapshotsOfKey, func(i uint64) *snapshot { return &snapshot{Key: 1} }},
		{"directory has 256", 1, maxSnapshotsOfRoot / 2, func(uint64) *snapshot { return &snapshot{Key: 2, Root: root} }},
		{"different moments", 1, maxPinnedEpochs / 2, func(i uint64) *snapshot { return &snapshot{Key: 2, Epoch: i} }},
		{"cluster has 10000", 1, maxSnapshots / 2, func(uint64) *snapshot { return &snapshot{Key: 2} }},
		{"directory has 512", 0, maxSnapshotsOfRoot, func(uint64) *snapshot { return &snapshot{Root: root} }},
		{"different moments", 0, maxPinnedEpochs, func(i uint64) *snapshot { return &snapshot{Epoch: i} }},
		{"cluster has 20000", 0, maxSnapshots, func(uint64) *snapshot { return &snapshot{} }},
	} {
		all := []*snapshot{{Root: root, Name: "daily-20261229-0000", Epoch: 1 << 40}}
		for i := range c.limit {
			all = append(all, c.ith(uint64(i)))
		}
		check := func(key uint64, n int) error {
			catalog := &wire.SnapshotCatalog{Snapshots: all[:n+1]}
			return checkNewSnapshot(newMemory(), catalog, withKey(key, makeSnapshot(root, "s"))).AsError()
		}
		below, at := check(c.key, c.limit-1), check(c.key, c.limit)
		if below != nil || eggs.KindOf(at) != eggs.TooLarge || !strings.Contains(at.Error(), c.text) {
			t.Errorf("%s: below the limit %v, and at it %v", c.text, below, at)
		}
		if err := check(0, c.limit); c.key != 0 && err != nil {
			t.Errorf("%s: the operator is refused: %v", c.text, err)
		}
	}
	for text, c := range map[string]struct{ schedules, keep uint32 }{
		"10000 schedules": {maxSchedules, 1}, "all schedules together": {maxAllScheduled / 500, 500},
	} {
		catalog := &wire.SnapshotCatalog{}
		for range c.schedules {
			catalog.Schedules = append(catalog.Schedules, scheduleSnapshots(1, every("daily", c.keep)).GetScheduleSnapshots())
		}
		a := &applier{m: NewMachine(), tx: newMemory(), catalog: catalog}
		err := a.schedule(scheduleSnapshots(root, every("daily", 1)).GetScheduleSnapshots()).AsError()
		if eggs.KindOf(err) != eggs.TooLarge || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestHoldAndExpiry: a hold prevents removal and expiry, and a restricted key cannot release the operator's.
func TestHoldAndExpiry(t *testing.T) {
	c := newCatalogMachine(t)
	c.must(withKey(1, expiring(root, "a", time.Hour)))
	c.must(expiring(root, "b", time.Hour))
	c.must(expiring(root, "c", 1<<63-1))
	c.must(withKey(1, holdSnapshot(root, "a", true)))
	c.want(removeSnapshot(root, "a"), eggs.Permission, "is held")
	c.must(holdSnapshot(root, "a", true))
	c.must(withKey(1, holdSnapshot(root, "a", true)))
	c.want(withKey(1, holdSnapshot(root, "a", false)), eggs.Permission, "held with the cluster key")
	for _, step := range [][2]string{{"2026-12-27 23:29", "a b c"}, {"2026-12-27 23:31", "a c"}} {
		c.at(step[0])
		c.apply(&wire.CdcEntry{ExpireSnapshots: true})
		c.wantListed(step[1])
	}
	c.must(holdSnapshot(root, "a", false))
	c.apply(&wire.CdcEntry{ExpireSnapshots: true})
	c.wantListed("c")
}

// TestSchedules: a period gets one snapshot at once and one after each boundary, however many it has missed. It prunes
// only its own unheld snapshots, and none while its root is removed.
func TestSchedules(t *testing.T) {
	c := newCatalogMachine(t)
	dir := c.must(mkdir(root, "d")).Id
	c.must(makeSnapshot(dir, "manual"))
	c.must(scheduleSnapshots(dir, every("weekly", 1), every("hourly", 2)))
	step := func(when, want string) {
		t.Helper()
		c.at(when)
		c.runSchedules()
		c.wantListed(strings.NewReplacer("h-", "hourly-", "w-", "weekly-").Replace(want))
	}
	step("2026-12-27 22:31", "h-20261227-2231 manual w-20261227-2231")
	step("2026-12-27 22:59", "h-20261227-2231 manual w-20261227-2231")
	step("2026-12-27 23:00", "h-20261227-2231 h-20261227-2300 manual w-20261227-2231")
	c.must(holdSnapshot(dir, "hourly-20261227-2231", true))
	step("2026-12-28 00:00", "h-20261227-2231 h-20261227-2300 h-20261228-0000 manual w-20261228-0000")
	step("2027-01-12 05:10", "h-20261227-2231 h-20261228-0000 h-20270112-0510 manual w-20270112-0510")
	c.must(scheduleSnapshots(dir, every("hourly", 1)))
	step("2027-01-12 05:20", "h-20261227-2231 h-20261228-0000 h-20270112-0510 manual w-20270112-0510")
	c.must(rmdir(root, "d", dir))
	step("2027-02-01 00:00", "h-20261227-2231 h-20261228-0000 h-20270112-0510 manual w-20270112-0510")
	if listed := listSnapshots(c.state, c.m.Catalog(), nil, 0).Schedules; len(listed) != 1 || !listed[0].Suspended {
		t.Errorf("the schedules are %v", listed)
	}
	c.must(resurrect(dir, root, "d"))
	step("2027-02-01 00:01", "h-20261227-2231 h-20270201-0001 manual w-20270112-0510")
	c.must(scheduleSnapshots(dir))
	step("2027-03-01 00:00", "h-20261227-2231 h-20270201-0001 manual w-20270112-0510")
}

// TestSnapshotsOfVolumes: a volume cannot be removed while it has snapshots or schedules, and a confined key lists only
// those of its own.
func TestSnapshotsOfVolumes(t *testing.T) {
	c := newCatalogMachine(t)
	create := mkdir(root, "v")
	create.GetMkdir().NewVolume = &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}
	volume := c.must(create).Id
	remove := func() *wire.CdcRequest {
		r := rmdir(root, "v", volume)
		r.GetRmdir().Volume = true
		return r
	}
	c.must(makeSnapshot(root, "all"))
	c.must(makeSnapshot(volume, "own"))
	if got := snapshotNames(listSnapshots(c.state, c.m.Catalog(), nil, volume)); got != "own" {
		t.Errorf("a confined key lists %q", got)
	}
	c.want(remove(), eggs.Conflict, "has the snapshot own")
	c.must(removeSnapshot(volume, "own"))
	c.must(scheduleSnapshots(volume, every("daily", 1)))
	c.want(remove(), eggs.Conflict, "has a snapshot schedule")
	c.must(scheduleSnapshots(volume))
	c.must(remove())
}

// TestCheckFindsWrongSnapshots plants errors in the catalog.
func TestCheckFindsWrongSnapshots(t *testing.T) {
	nowhere := uint64(eggs.MakeInodeID(eggs.KindDirectory, 1<<30))
	for _, p := range []struct {
		want   string
		key    []byte
		record message
	}{
		{"record of its snapshot", keySnapshot(root, "a"), &wire.NamedSnapshot{Root: root, Name: "b", Epoch: 1}},
		{"a name", keySnapshot(root, "1"), &wire.NamedSnapshot{Root: root, Name: "1", Epoch: 1}},
		{"a root", keySnapshot(nowhere, "a"), &wire.NamedSnapshot{Root: nowhere, Name: "a", Epoch: 1}},
		{"an epoch", keySnapshot(root, "a"), &wire.NamedSnapshot{Root: root, Name: "a", Epoch: 2}},
		{"record of its schedule", keySchedule(root), &wire.SnapshotSchedule{Root: nowhere}},
		{"is invalid", keySchedule(root), &wire.SnapshotSchedule{Root: root}},
		{"is invalid", keySchedule(root), scheduleSnapshots(root, every("daily", 0)).GetScheduleSnapshots()},
		{"never opened", keyState, &wire.CdcState{Snapshots: &wire.SnapshotState{Opened: 1}}},
	} {
		c := newCatalogMachine(t)
		c.runSchedules()
		c.openEpoch()
		store(c.state, p.key, p.record)
		if faults := Check(c.state); len(faults) != 1 || !strings.Contains(faults[0].Text, p.want) {
			t.Errorf("got %v, want %q", faults, p.want)
		}
	}
}

// TestReviveSnapshots: a restored cluster keeps the snapshots of a backup that was taken while an epoch was open, and
// reuses no epoch that the original cluster has used since.
func TestReviveSnapshots(t *testing.T) {
	c := newCatalogMachine(t)
	c.must(makeSnapshot(root, "s"))
	c.openEpoch()
	var pairs [][2][]byte
	c.state.Scan(nil, nil, false, func(k, v []byte) bool {
		pairs = append(pairs, [2][]byte{slices.Clone(k), slices.Clone(v)})
		return true
	})
	c.runSchedules()
	next := Revive(Generation{First: &wire.NodeFact{Id: 1}}, eggs.Time(c.clock), func() (k, v []byte, err error) {
		if len(pairs) == 0 {
			return nil, nil, io.EOF
		}
		k, v, pairs = pairs[0][0], pairs[0][1], pairs[1:]
		return k, v, nil
	})
	restored := newMemory()
	for k, v, err := next(); err == nil; k, v, err = next() {
		restored.Set(k, v)
	}
	got, original := readCatalog(restored), c.m.Catalog()
	if snapshotNames(got) != "s" || got.Closed <= original.Closed || got.Version <= original.Version ||
		len(Check(restored)) > 0 {
		t.Errorf("restored is %v, with the faults %v", got, Check(restored))
	}
}
