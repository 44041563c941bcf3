package raftgroup

import (
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// archiveCluster has three nodes and two groups, whose logs are truncated after a few entries.
type archiveCluster struct {
	*testCluster
	free   atomic.Int64
	random *rand.ChaCha8
}

func startArchiveCluster(t *testing.T) *archiveCluster {
	t.Helper()
	c := &archiveCluster{random: rand.NewChaCha8([32]byte{})}
	c.free.Store(1 << 40)
	c.testCluster = startTestCluster(t, 3, 2, func(cfg *Config) {
		cfg.freeSpace = c.free.Load
		cfg.Truncate = TruncateLimits{Limit: 100 << 10, Tail: 20 << 10}
	})
	return c
}

// write puts so many values of 4 KiB under so many keys of group 0, and waits until the log is truncated.
func (c *archiveCluster) write(values, keys int) {
	c.t.Helper()
	value := make([]byte, 4<<10)
	for i := range values {
		c.random.Read(value)
		require.NoError(c.t, c.put(0, strconv.Itoa(i%keys)+"="+string(value), wait.Limit))
	}
	for _, x := range c.up() {
		wait.Until(c.t, "the log is truncated", func() bool { return x.host.Stats().LogBytes <= 100<<10 })
	}
}

// archived returns the size of the archives of all nodes that run.
func (c *archiveCluster) archived() (bytes int64) {
	for _, x := range c.up() {
		bytes += x.host.store.archive.Bytes()
	}
	return bytes
}

// catchUp starts a node, waits until it has everything, and returns how many snapshots that took.
func (c *archiveCluster) catchUp(x *testNode) uint64 {
	c.t.Helper()
	x.start(c.groups)
	c.writable()
	for _, id := range c.groups {
		sameState(c.t, c.leader(id).host.Group(id), x.host.Group(id))
	}
	return x.host.Stats().SnapshotsIn
}

// A node that was away gets entries, also of a group in which it missed only one while the other filled the log, and
// also from a node that was a follower then and has restarted since. Afterwards the space is given back.
func TestRestartNeedsNoSnapshot(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startArchiveCluster(t)
		away := c.leader(0)
		away.stop()
		require.NoError(t, c.put(1, "small=1", wait.Limit))
		c.write(40, 40)
		leader := c.leader(0)
		for _, x := range c.up() {
			if x != leader {
				x.stop()
				x.start(c.groups)
			}
		}
		c.write(40, 40)
		c.leader(0).stop()
		if n := c.catchUp(away); n != 0 {
			t.Errorf("%d snapshots", n)
		}
		for _, x := range c.nodes {
			if x.host == nil {
				c.catchUp(x)
			}
		}
		time.Sleep(archiveGrace)
		wait.Until(t, "the archives are removed", func() bool { return c.archived() == 0 })
	})
}

// Entries are given up when a snapshot is cheaper or space runs out. The node then catches up by a snapshot.
func TestArchiveIsGivenUp(t *testing.T) {
	needs.Time(t)
	for name, f := range map[string]func(*archiveCluster){
		"a small state": func(c *archiveCluster) {
			c.write(40, 1)
			c.write(minSnapshot>>12+50, 1)
		},
		"no space": func(c *archiveCluster) {
			if c.write(40, 40); c.archived() == 0 {
				c.t.Error("nothing was archived")
			}
			c.free.Store(minReserve / 2)
			wait.Until(c.t, "the archives are removed", func() bool { return c.archived() == 0 })
			c.write(40, 40) // a request that waits for the node may hold all earlier entries
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startArchiveCluster(t)
				away := c.leader(0)
				away.stop()
				f(c)
				if n := c.catchUp(away); n == 0 {
					t.Error("no snapshot")
				}
			})
		})
	}
}

// openReplica opens a replica without raft, whose log has the entries from 1 to last.
func openReplica(t *testing.T, last uint64) *replica {
	t.Helper()
	s, err := openStore(&Config{Dir: t.TempDir(), InMemory: true, noSync: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.close()) })
	r, err := s.replica(5, countMachine{})
	require.NoError(t, err)
	require.NoError(t, r.log.StoreLogs(entries(1, last)))
	return r
}

// Just after a snapshot the log may still have a deposed leader's entries below the state's index. If they were
// archived, this node could later send them as committed.
func TestUncommittedEntriesAreNotArchived(t *testing.T) {
	r := openReplica(t, 50)
	r.state.ApplyBatch(entries(1, 20))
	if index := r.committedBelow(); index != 20 {
		t.Errorf("committed below %d", index)
	}
	other := entries(40, 40)
	other[0].Term++
	r.state.ApplyBatch(other)
	if index := r.committedBelow(); index != 0 {
		t.Errorf("committed below %d, in the log of another leader", index)
	}
}

// After a snapshot the log makes up an empty entry at its index. If the archive supplied the entry before it, raft would
// send that in place of the real one, and the replicas would differ.
func TestPlaceholderIsNeverSent(t *testing.T) {
	r := openReplica(t, 20)
	require.NoError(t, r.archive.Extend(1, 21, r.storedEntry))
	require.NoError(t, r.log.SetApplied(21, 1))
	log := &leaderLog{LogStore: r.log, g: &Group{replica: r}}
	var l raft.Log
	for range 2 { // with an empty log, and with one that goes on after the snapshot
		if err := log.GetLog(20, &l); err != raft.ErrLogNotFound {
			t.Errorf("the entry before the snapshot: %v", err)
		}
		require.NoError(t, r.log.StoreLogs(entries(22, 23)))
	}
	if err := log.GetLog(21, &l); err != nil || !raftlog.IsPlaceholder(&l) || r.storedEntry(21, &raft.Log{}) == nil {
		t.Fatalf("%+v, %v", l, err)
	}
	a := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 20, Entries: []*raft.Log{&l}}
	if err := (&transport{}).send(&peer{}, a, nil); err != raft.ErrLogNotFound {
		t.Errorf("sending it: %v", err)
	}
}

// Raft sends one append over a pipeline for each new batch of entries. A member that began one with a backlog would
// keep that in an idle group.
func TestNoPipelineWithBacklog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 1, 1, nil)
		g := c.nodes[0].host.Group(0)
		for range maxPipelineLag {
			require.NoError(t, c.put(0, "k=v", time.Minute))
		}
		const member = eggs.NodeID(2)
		if _, err := g.trans.AppendEntriesPipeline(serverID(member), ""); err != raft.ErrPipelineReplicationNotSupported {
			t.Errorf("far behind: %v", err)
		}
		g.noteMatch(member, g.raft.CurrentTerm(), g.raft.LastIndex()-maxAppend)
		pipe, err := g.trans.AppendEntriesPipeline(serverID(member), "")
		require.NoError(t, err)
		require.NoError(t, pipe.Close())
	})
}

// Log and state may be put back from an earlier copy, and the group then commits other entries at the same indexes. The
// archived ones would be sent in their place. After a crash only the state is older, and the archive stays.
func TestArchiveOfDiscardedEntriesIsRemoved(t *testing.T) {
	for name, x := range map[string]struct {
		last, term, want uint64 // of the log, added to the terms in the archive, and where the archive should end
	}{
		"a crash":                 {last: 50, want: 41},
		"a shorter log":           {last: 39},
		"a deposed leader's tail": {last: 50, term: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := openStore(&Config{Dir: t.TempDir(), InMemory: true, noSync: true})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.close()) }()
			require.NoError(t, s.log.Group(5).StoreLogs(entries(1, x.last)))
			require.NoError(t, s.archive.Group(5).Extend(1, 41, func(index uint64, l *raft.Log) error {
				*l = *entries(index, index)[0]
				l.Term += x.term
				return nil
			}))
			r, err := s.replica(5, countMachine{})
			require.NoError(t, err)
			if _, next := r.archive.Range(); next != x.want {
				t.Errorf("the archive ends before %d, want %d", next, x.want)
			}
		})
	}
}
