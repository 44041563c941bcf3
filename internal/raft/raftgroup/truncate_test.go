package raftgroup

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// replay does what raft does at a start: it applies what the log has behind the state.
func replay(t *testing.T, id eggs.GroupID, gl *raftlog.Group, gs *statestore.Group) {
	t.Helper()
	require.NoError(t, gs.Attach(gl))
	last, _ := gl.LastIndex()
	for i := gs.AppliedIndex() + 1; i <= last; i++ {
		var l raft.Log
		if err := gl.GetLog(i, &l); err != nil {
			t.Fatalf("group %v index %d: %v", id, i, err)
		}
		gs.ApplyBatch([]*raft.Log{&l})
	}
}

// Why: truncation is the one thing that removes what was acknowledged. After each round of it
// the power fails, all that was not fsynced is lost, and log and state together must still give
// every group's state, also for a group that has been idle since the beginning.
func TestTruncateLosesNothing(t *testing.T) {
	needs.Time(t)
	path := filepath.Join(t.TempDir(), "raft.log")
	mem := vfs.NewCrashableMem()
	l := openLog(t, path, false)
	s := openState(t, statestore.Options{FS: mem})
	const groups = 6
	next := [groups]uint64{}
	var gs [groups]*statestore.Group
	open := func() {
		for i := range gs {
			gs[i] = openGroupState(t, s, eggs.GroupID(i))
		}
	}
	open()
	model := openState(t, statestore.Options{})
	defer model.Close()
	var want [groups]*statestore.Group
	for i := range want {
		want[i] = openGroupState(t, model, eggs.GroupID(i))
	}
	limits := TruncateLimits{Limit: 100_000, Tail: 30_000}
	cutter := newTruncator(&store{log: l, state: s}, limits, slog.New(slog.DiscardHandler))
	var freed int64
	for round := range 12 {
		for n := range 60 {
			for i := range groups {
				if i == 0 && round > 0 || i == 1 && n > 0 {
					continue // one group idles from the start, one is written to rarely
				}
				logs := entries(next[i]+1, next[i]+4)
				require.NoError(t, l.Group(eggs.GroupID(i)).StoreLogs(logs))
				next[i] += 4
				want[i].ApplyBatch(logs)
				if round%2 == 0 || i != 2 { // one applies late
					replay(t, eggs.GroupID(i), l.Group(eggs.GroupID(i)), gs[i])
				}
			}
		}
		n, err := cutter.run()
		require.NoError(t, err)
		freed += n
		if round%3 == 1 {
			l.Close()
			old := s
			mem = mem.CrashClone(vfs.CrashCloneCfg{})
			l, s = openLog(t, path, true), openState(t, statestore.Options{FS: mem})
			old.Close()
			open()
			cutter.log, cutter.state = l, s
		}
		for i := range groups {
			gl := l.Group(eggs.GroupID(i))
			if last, _ := gl.LastIndex(); last != next[i] {
				t.Fatalf("round %d group %d: last %d, want %d", round, i, last, next[i])
			}
			replay(t, eggs.GroupID(i), gl, gs[i])
			if gs[i].Hash() != want[i].Hash() {
				t.Fatalf("round %d group %d: another state", round, i)
			}
		}
	}
	if freed == 0 || l.Bytes() > 2*limits.Limit {
		t.Errorf("freed %d, left %d", freed, l.Bytes())
	}
	l.Close()
	s.Close()
}

// Why: a state store that was lost, or put back from a copy, with a log that has moved on, must be
// noticed before raft panics over it or, worse, does not.
func TestStateBehindLog(t *testing.T) {
	l := openLog(t, filepath.Join(t.TempDir(), "raft.log"), false)
	defer l.Close()
	s := openState(t, statestore.Options{})
	defer s.Close()
	g := openGroupState(t, s, 3)
	require.NoError(t, l.Group(3).StoreLogs(entries(10, 20)))
	if err := g.Attach(l.Group(3)); eggs.KindOf(err) != eggs.Corrupt {
		t.Error(err)
	}
	g.ApplyBatch(entries(1, 9))
	if err := g.Attach(l.Group(3)); err != nil {
		t.Error(err)
	}
}

// raftNode is a member of a group with hashicorp/raft itself on top of this package's stores.
type raftNode struct {
	name  string
	path  string
	log   *raftlog.Log
	state *statestore.Store
	group *statestore.Group
	raft  *raft.Raft
	trans *raft.InmemTransport
	up    bool

	disk     vfs.FS       // of the state
	installs atomic.Int32 // snapshots that were installed
}

func (n *raftNode) start(t *testing.T) {
	t.Helper()
	n.log = openLog(t, n.path, false)
	n.state = openState(t, statestore.Options{FS: n.disk, Step: func(_ eggs.GroupID, step string) {
		if step == "removed" {
			n.installs.Add(1)
		}
	}})
	n.group = openGroupState(t, n.state, 9)
	require.NoError(t, n.group.Attach(n.log.Group(9)))
	_, n.trans = raft.NewInmemTransportWithTimeout(raft.ServerAddress(n.name), 200*time.Millisecond)
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.name)
	c.HeartbeatTimeout, c.ElectionTimeout = time.Second, time.Second
	c.LeaderLeaseTimeout, c.CommitTimeout = time.Second, 5*time.Millisecond
	c.SnapshotThreshold, c.SnapshotInterval = 1<<40, time.Hour
	c.NoSnapshotRestoreOnStart, c.BatchApplyCh = true, true
	c.Logger = hclog.New(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	var err error
	gl := n.log.Group(9)
	n.raft, err = raft.NewRaft(c, n.group, gl, gl, n.group, n.trans)
	require.NoError(t, err)
	n.up = true
}

// truncate leaves nothing in the log that can go.
func (n *raftNode) truncate() (int64, error) {
	limits := TruncateLimits{Limit: 1, Tail: 1}
	return newTruncator(&store{log: n.log, state: n.state}, limits, slog.New(slog.DiscardHandler)).run()
}

func (n *raftNode) stop(t *testing.T) {
	t.Helper()
	if !n.up {
		return
	}
	n.up = false
	require.NoError(t, n.raft.Shutdown().Error())
	n.log.Close()
	n.state.Close()
}

type raftTrio []*raftNode

func newRaftTrio(t *testing.T) raftTrio {
	t.Helper()
	var trio raftTrio
	conf := voters("a", "b", "c")
	for _, s := range conf.Servers {
		n := &raftNode{name: string(s.ID), path: filepath.Join(t.TempDir(), "raft.log"), disk: vfs.NewMem()}
		n.start(t)
		t.Cleanup(func() { n.stop(t) })
		trio = append(trio, n)
	}
	trio.connect(trio...)
	require.NoError(t, trio[0].raft.BootstrapCluster(conf).Error())
	return trio
}

func (trio raftTrio) connect(nodes ...*raftNode) {
	for _, a := range nodes {
		for _, b := range nodes {
			if a != b {
				a.trans.Connect(b.trans.LocalAddr(), b.trans)
			}
		}
	}
}

func (trio raftTrio) leader(t *testing.T, among ...*raftNode) *raftNode {
	t.Helper()
	var found *raftNode
	wait.Until(t, "a leader", func() bool {
		for _, n := range among {
			if n.raft.State() == raft.Leader && n.raft.VerifyLeader().Error() == nil {
				found = n
				return true
			}
		}
		return false
	})
	return found
}

func propose(t *testing.T, n *raftNode, count int) {
	t.Helper()
	var last raft.ApplyFuture
	for i := range count {
		last = n.raft.Apply(binary.BigEndian.AppendUint32(nil, uint32(i*7919)), time.Second)
	}
	require.NoError(t, last.Error())
}

func (trio raftTrio) agree(t *testing.T, nodes ...*raftNode) {
	t.Helper()
	what := "equal states:"
	for _, n := range nodes {
		what += fmt.Sprintf(" %s %v", n.name, n.raft.Stats())
	}
	wait.Until(t, what, func() bool {
		return !slices.ContainsFunc(nodes[1:], func(n *raftNode) bool {
			return n.group.AppliedIndex() != nodes[0].group.AppliedIndex() || n.group.Hash() != nodes[0].group.Hash()
		})
	})
}

// Why: raft must cope with a log that is truncated without its knowledge: a follower that missed
// what is gone gets the store as a snapshot, restarts find their place, and what was done
// meanwhile is everywhere.
func TestRaftWithTruncatedLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		trio := newRaftTrio(t)
		leader := trio.leader(t, trio...)
		propose(t, leader, 300)
		trio.agree(t, trio...)
		var away *raftNode
		var here []*raftNode
		for _, n := range trio {
			if n != leader && away == nil {
				away = n
			} else {
				here = append(here, n)
			}
		}
		away.stop(t)
		propose(t, leader, 500)
		trio.agree(t, here...)
		for _, n := range here {
			if freed, err := n.truncate(); err != nil || freed == 0 {
				t.Fatal(freed, err)
			}
			if first, _ := n.log.Group(9).FirstIndex(); first < 700 {
				t.Fatalf("the log still begins at %d", first)
			}
		}
		propose(t, leader, 20) // the follower that is here continues from the entry that was kept
		away.start(t)
		trio.connect(trio...)
		trio.agree(t, trio...)
		propose(t, leader, 1)
		trio.agree(t, trio...)
		if first, _ := away.log.Group(9).FirstIndex(); first < 700 {
			t.Errorf("the follower got entries from %d on, not a snapshot", first)
		}
		for _, n := range trio {
			n.stop(t)
			n.start(t)
		}
		trio.connect(trio...)
		propose(t, trio.leader(t, trio...), 20)
		trio.agree(t, trio...)
	})
}

// Why: a deposed leader may have more entries than the new one, none of them committed, when it
// needs a snapshot. Its log then ends behind the snapshot, with entries that are void.
func TestRaftSnapshotBeforeStaleEntries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		trio := newRaftTrio(t)
		old := trio.leader(t, trio...)
		propose(t, old, 50)
		trio.agree(t, trio...)
		var rest []*raftNode
		for _, n := range trio {
			if n != old {
				rest = append(rest, n)
			}
		}
		old.trans.DisconnectAll()
		for _, n := range rest {
			n.trans.Disconnect(old.trans.LocalAddr())
		}
		for i := range 100 { // nobody hears of these
			old.raft.Apply(binary.BigEndian.AppendUint32(nil, uint32(i)), time.Second)
		}
		leader := trio.leader(t, rest...)
		propose(t, leader, 10)
		trio.agree(t, rest...)
		for _, n := range rest {
			_, err := n.truncate()
			require.NoError(t, err)
		}
		last, _ := old.log.Group(9).LastIndex()
		if applied := leader.group.AppliedIndex(); last <= applied+10 {
			t.Fatalf("the old leader has %d entries, the new one applied %d", last, applied)
		}
		trio.connect(trio...)
		trio.agree(t, trio...)
		for range 5 {
			propose(t, trio.leader(t, trio...), 5)
			trio.agree(t, trio...)
		}
		if n := old.installs.Load(); n != 1 {
			t.Errorf("%d snapshots were sent", n)
		}
	})
}

// The receiver of a snapshot needs the log from its index on, until that takes too much space.
func TestTruncateSparesReceivers(t *testing.T) {
	l := openLog(t, filepath.Join(t.TempDir(), "raft.log"), false)
	defer l.Close()
	s := openState(t, statestore.Options{})
	defer s.Close()
	gl, gs := l.Group(5), openGroupState(t, s, 5)
	logs := entries(1, 1000)
	require.NoError(t, gl.StoreLogs(logs))
	gs.ApplyBatch(logs)
	var needed *[eggs.Groups]uint64
	cutter := newTruncator(&store{log: l, state: s}, TruncateLimits{Limit: 1, Tail: 1}, slog.New(slog.DiscardHandler))
	cutter.kept, cutter.needed = 1<<30, func() *[eggs.Groups]uint64 { return needed }
	first := func(want uint64) {
		t.Helper()
		_, err := cutter.run()
		require.NoError(t, err)
		if at, _ := gl.FirstIndex(); at != want {
			t.Fatalf("the log begins at %d, want %d", at, want)
		}
	}
	needed = new([eggs.Groups]uint64)
	needed[5] = 300
	first(300)
	cutter.kept = 1
	first(1000)
}
