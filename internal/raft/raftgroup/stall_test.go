package raftgroup

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

func TestStall(t *testing.T) {
	for _, c := range []struct {
		name               string
		committed, applied []uint64
		wrote              []int64
		want               bool
	}{
		{"idle", []uint64{5, 5, 5, 5}, []uint64{5, 5, 5, 5}, []int64{0, 0, 0, 0}, false},
		{"slow", []uint64{9, 9, 9, 9}, []uint64{5, 6, 7, 8}, []int64{0, 0, 0, 0}, false},
		{"in time", []uint64{9, 9, 9, 9}, []uint64{5, 5, 5, 6}, []int64{0, 0, 0, 0}, false},
		{"a long compaction", []uint64{9, 9, 9, 9}, []uint64{5, 5, 5, 5}, []int64{0, 0, 7, 7}, false},
		{"stuck", []uint64{9, 9, 10, 11}, []uint64{5, 5, 5, 5}, []int64{7, 7, 7, 7}, true},
	} {
		var s stall
		got := false
		for i := range c.committed {
			got = s.check(c.committed[i], c.applied[i], c.wrote[i], 3) || got
		}
		if got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}

// A node that can't write its state kept its groups, forever: raft's heartbeats and the pings went on, and its log had
// space. The others lead now, and Fatal is called, whether the store says that it fails or not.
func TestStalledNodeLosesLeaderships(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var full atomic.Bool
		fatal := make(chan error, 1000)
		c := startTestCluster(t, 3, 3, func(cfg *Config) {
			cfg.Timers.Stabilize = 300 * time.Millisecond
			if cfg.Node == 1 {
				cfg.state = statestore.Options{FS: fullFS{vfs.Default, &full}, Retry: 10 * time.Millisecond}
				cfg.stallRounds = 1
				cfg.Fatal = func(err error) { fatal <- err }
			}
		})
		one := c.nodes[0]
		leads := func(n int) func() bool { return func() bool { return c.spread()[1] == n } }
		told := func(kind eggs.Kind, text string) {
			t.Helper()
			for late := time.After(time.Minute); ; {
				select {
				case err := <-fatal:
					if eggs.KindOf(err) == kind && strings.Contains(err.Error(), text) {
						return
					}
				case <-late:
					t.Fatal("Fatal was not called")
				}
			}
		}
		wait.Until(t, "node 1 leads", leads(1))
		full.Store(true)
		flushed := make(chan error, 1)
		go func() { flushed <- one.host.store.state.Flush() }()
		told(eggs.NoSpace, "in a row failed")
		wait.Until(t, "the others lead", leads(0))
		c.writable()
		full.Store(false)
		require.NoError(t, <-flushed)

		wait.Until(t, "node 1 leads again", leads(1))
		i := slices.IndexFunc(one.host.Groups(), (*Group).Leads)
		g := one.host.Groups()[i]
		open := one.held.shut() // as a disk that answers nothing
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _, _ = g.Propose(ctx, []byte("k=v")) }()
		told(eggs.Timeout, "nothing was applied")
		cancel()
		open()
	})
}

// Contact to a majority that was lost and found again in the middle of a round left its group marked, and it was never
// checked again: the leader answered Unavailable forever.
func TestQuorumIsRechecked(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, nil)
		c.leader(0).host.Group(0).noQuorum.Store(true)
		require.NoError(t, c.put(0, "k=v", time.Minute))
	})
}

// fullFS has no space for new tables while full is set.
type fullFS struct {
	vfs.FS
	full *atomic.Bool
}

func (f fullFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if f.full.Load() && strings.HasSuffix(name, ".sst") {
		return nil, &os.PathError{Op: "create", Path: name, Err: syscall.ENOSPC}
	}
	return f.FS.Create(name, c)
}
