package raftgroup

import (
	"bufio"
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// Raft goes back to the index of a snapshot that is older than the state, and panics at the next commit when the
// log begins later. It never sees one.
func TestOlderSnapshotIsSkipped(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 1, 1, nil)
		h := c.nodes[0].host
		g := h.Group(0)
		for _, term := range []uint64{g.raft.CurrentTerm(), g.raft.CurrentTerm() + 1} {
			a := &raft.InstallSnapshotRequest{
				Term: term, LastLogIndex: 1, LastLogTerm: 1, Size: 5, SnapshotVersion: raft.SnapshotVersionMax,
				Configuration: raft.EncodeConfiguration(g.configuration()), ConfigurationIndex: 1,
			}
			frame := appendFrame(nil, frameSnapshot, 0, 0, func(b []byte) []byte { return appendInstall(b, a) })
			here, there := net.Pipe()
			r := bufio.NewReader(bytes.NewReader(append(frame, "state"...)))
			x, err := h.installSnapshot(here, r, newPeer(h, 2))
			here.Close()
			there.Close()
			if known := term == g.raft.CurrentTerm(); known != (err == nil) || known && !x.Success {
				t.Fatalf("term %d: %+v, %v", term, x, err)
			}
		}
		require.NoError(t, c.put(0, "k=v", time.Minute))
	})
}

// What a leader committed after this node was deposed is not this node's to send.
func TestDeposedLeaderSendsNoSnapshot(t *testing.T) {
	s := openState(t, statestore.Options{})
	defer s.Close()
	g := openGroupState(t, s, 5)
	g.DeferSnapshots()
	g.ApplyBatch(entries(1, 300))
	for _, x := range []struct {
		term uint64
		want error
	}{{3, errDeposed}, {4, nil}} {
		list, err := g.List()
		if err != nil || len(list) != 1 {
			t.Fatal(list, err)
		}
		_, r, err := g.Open(list[0].ID)
		require.NoError(t, err)
		a := &raft.InstallSnapshotRequest{Term: x.term}
		if err := beginSnapshot(r.(*statestore.DeferredSnapshot), a, frameSnapshot); err != x.want {
			t.Errorf("term %d: %v, want %v", x.term, err, x.want)
		} else if err == nil && (a.LastLogIndex != 300 || a.LastLogTerm != 4 || a.Size == 0) {
			t.Errorf("%+v", a)
		}
		r.Close()
	}
}

// A leadership may end while its snapshot waits for others. A large one would then be sent and staged whole, however
// long that takes, only for raft to refuse it.
func TestLargeSnapshotNeedsLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 2, 1, func(cfg *Config) {
			cfg.largeState = -1
		})
		require.NoError(t, c.put(0, "k=v", time.Minute))
		leader := c.leader(0)
		h, to := leader.host, c.nodes[0].id
		if to == leader.id {
			to = c.nodes[1].id
		}
		g := h.Group(0)
		_, state, err := g.replica.state.Open("live")
		require.NoError(t, err)
		defer state.Close()
		a := &raft.InstallSnapshotRequest{Term: g.raft.CurrentTerm() + 100, SnapshotVersion: raft.SnapshotVersionMax}
		if err := h.sendSnapshot(g, h.peer(to), a, &raft.InstallSnapshotResponse{}, state); err != errDeposed {
			t.Errorf("in a term that this node does not lead: %v", err)
		}
	})
}

// Large snapshots may occupy their slots for hours. A voter that needs a small one gets it meanwhile.
func TestSmallSnapshotPassesLargeOnes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startArchiveCluster(t)
		c.free.Store(0) // no archive
		away := c.leader(0)
		away.stop()
		c.write(40, 1)
		occupy := func(slots snapshotSlots) {
			for range maxSnapshots {
				slots[frameLargeSnapshot] <- struct{}{}
			}
		}
		for _, x := range c.up() {
			occupy(x.host.sending)
		}
		away.start(nil)
		occupy(away.host.receiving)
		g, err := away.host.Add(0, kvMachine{&away.held})
		require.NoError(t, err)
		sameState(t, c.leader(0).host.Group(0), g)
		if away.host.Stats().SnapshotsIn == 0 {
			t.Error("it caught up without a snapshot")
		}
	})
}

// A host remembers for an hour that a snapshot did not fit, so that the replica can be placed elsewhere.
func TestOversizedSnapshot(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, func(cfg *Config) {
			cfg.largeState = -1
			cfg.MinFree, cfg.freeSpace = 1<<60, func() int64 { return 0 }
			cfg.Truncate = TruncateLimits{Limit: 4 << 20, Tail: 1 << 20}
		})
		away := c.leader(0)
		away.stop()
		value, random := make([]byte, 32<<10), rand.NewChaCha8([32]byte{})
		for i := range 1150 { // more than one table
			random.Read(value)
			require.NoError(t, c.put(0, strconv.Itoa(i)+"="+string(value), time.Minute))
		}
		for _, x := range c.up() {
			wait.Until(t, "the log is truncated", func() bool { return x.host.Stats().LogBytes <= 4<<20 })
		}
		away.start(c.groups)
		h := away.host
		wait.Until(t, "it is refused", func() bool { return slices.Equal(h.Oversized(), []eggs.GroupID{0}) })
		for _, x := range c.up() {
			x.stop()
		}
		time.Sleep(oversizedMemory + time.Second)
		if got := h.Oversized(); len(got) > 0 {
			t.Errorf("after an hour: %v", got)
		}
	})
}
