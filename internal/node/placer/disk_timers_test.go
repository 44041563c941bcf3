package placer

import (
	"slices"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// site is a cluster as the coordinator's leader sees it. Node n has the disks 100n and 100n+1.
type site struct {
	t        *testing.T
	facts    *wire.Facts
	timers   diskTimers
	now      eggs.Time
	away     map[uint64]bool // nodes and disks
	readOnly map[uint64]bool
	width    int
}

func newSite(t *testing.T, nodes uint64) *site {
	s := &site{
		t: t, facts: &wire.Facts{}, now: eggs.TimeOf(time.Unix(1_000_000, 0)),
		away: map[uint64]bool{}, readOnly: map[uint64]bool{}, width: 3,
	}
	for n := uint64(1); n <= nodes; n++ {
		s.facts.Nodes = append(s.facts.Nodes, &wire.NodeFact{Id: n})
		s.facts.Disks = append(s.facts.Disks, &wire.DiskFact{Id: 100 * n, Node: n}, &wire.DiskFact{Id: 100*n + 1, Node: n})
	}
	return s
}

func (s *site) view() *gossip.View {
	view := &gossip.View{}
	for _, n := range s.facts.Nodes {
		nv := gossip.NodeView{ID: eggs.NodeID(n.Id), State: gossip.Alive}
		if s.away[n.Id] {
			nv.State = gossip.Dead
		}
		for _, id := range []uint64{100 * n.Id, 100*n.Id + 1} {
			if !s.away[id] {
				nv.Disks = append(nv.Disks, gossip.DiskInfo{ID: eggs.DiskID(id), ReadOnly: s.readOnly[id]})
			}
		}
		view.Nodes = append(view.Nodes, nv)
	}
	return view
}

// run lets time pass, and then checks which disks the blocks leave.
func (s *site) run(d time.Duration, leaving ...uint64) {
	s.t.Helper()
	for end := s.now + eggs.Time(d); s.now < end; s.now += eggs.Time(5 * time.Second) {
		s.timers.observe(s.facts, s.view(), s.now)
		for _, v := range s.timers.decide(func() int { return s.width }) {
			s.record(v)
		}
	}
	var got []uint64
	for id := range clusterfacts.LeavingDisks(s.facts) {
		got = append(got, uint64(id))
	}
	if slices.Sort(got); !slices.Equal(got, leaving) {
		s.t.Fatalf("blocks leave the disks %v, want %v", got, leaving)
	}
}

func (s *site) record(v *diskDecision) {
	d := clusterfacts.Disk(s.facts, v.disk.Id)
	if v.mask&maskRetired != 0 {
		s.t.Fatalf("a timer retires %v", d)
	}
	if v.mask&maskSilent != 0 {
		d.SilentSince = v.disk.SilentSince
	}
	if v.mask&maskDiskDraining != 0 {
		d.Draining, d.AutoDrain = v.disk.Draining, v.disk.AutoDrain
	}
	if v.mask&maskAbsence != 0 {
		d.Absent, d.OfflineNs = v.disk.Absent, v.disk.OfflineNs
	}
}

// newLeader starts another leadership after a time without any.
func (s *site) newLeader(after time.Duration) {
	s.timers = diskTimers{}
	s.now += eggs.Time(after)
}

// TestAbsenceIsUndone: a node that was off for an hour lost its disks for good.
func TestAbsenceIsUndone(t *testing.T) {
	s := newSite(t, 3)
	s.facts.Disks[1].Draining = true // by an operator, so it stays
	s.away[1] = true
	s.run(59*time.Minute, 101)
	s.run(2*time.Minute, 100, 101)
	s.run(2*time.Hour, 100, 101)
	s.away[1] = false
	s.run(time.Second, 101)
}

// TestMarkedDrainIsUndone: at protocol 22, a drain with a mark was stored in place of an absence.
func TestMarkedDrainIsUndone(t *testing.T) {
	s := newSite(t, 3)
	s.away[1] = true
	s.facts.Disks[0].Draining, s.facts.Disks[0].SilentSince = true, int64(s.now)-int64(2*time.Hour)+drainMark
	s.run(2*time.Hour, 100, 101)
	s.away[1] = false
	s.run(time.Second)
}

// TestShutdownDoesNotCount: a node that stopped first and started 70 s late had been "silent for 48 hours".
func TestShutdownDoesNotCount(t *testing.T) {
	s := newSite(t, 3)
	s.away[1] = true
	s.run(20 * time.Second)
	s.newLeader(48 * time.Hour)
	s.run(55 * time.Minute)

	s = newSite(t, 6) // the metadata nodes stay on
	s.away = map[uint64]bool{1: true, 2: true, 3: true}
	s.run(3 * time.Hour)
	s.away = map[uint64]bool{1: true}
	s.run(55 * time.Minute)
	s.run(6*time.Minute, 100, 101)
}

// TestFailoversDoNotPostponeRepair: the time offline outlasts leaders, but each one first waits for gossip.
func TestFailoversDoNotPostponeRepair(t *testing.T) {
	s := newSite(t, 3)
	s.away[100] = true
	for range 3 {
		s.run(16 * time.Minute)
		s.newLeader(time.Second)
	}
	s.facts.RetireAfterNs = int64(40 * time.Minute)
	s.run(50 * time.Second)
	s.run(20*time.Second, 100)
}

// TestFlappingDisk: outages add up until the disk has served for an hour. Otherwise a dying disk that its node opens
// again and again would never be rebuilt.
func TestFlappingDisk(t *testing.T) {
	for served, leaving := range map[time.Duration][]uint64{time.Minute: {100}, 61 * time.Minute: nil} {
		s := newSite(t, 3)
		s.away[100] = true
		s.run(58 * time.Minute)
		s.away[100] = false
		s.run(served)
		s.newLeader(time.Second)
		s.away[100] = true
		s.run(58*time.Minute, leaving...)
	}
}

// TestRetireAfterNever: nothing is rebuilt.
func TestRetireAfterNever(t *testing.T) {
	s := newSite(t, 3)
	s.facts.RetireAfterNs = -1
	s.away[1], s.readOnly[200] = true, true
	s.run(10 * time.Hour)
}

// TestReadOnlyDiskIsDrained: a disk that stays read-only is drained if the others can take its blocks, until it is
// writable again.
func TestReadOnlyDiskIsDrained(t *testing.T) {
	s := newSite(t, 2)
	for _, readOnly := range []bool{true, false, true} {
		s.readOnly[100] = readOnly
		s.run(50 * time.Minute)
	}
	s.width = 4
	s.run(time.Hour)
	s.width = 3
	s.run(time.Second, 100)
	s.readOnly[100] = false
	s.run(time.Second)
}
