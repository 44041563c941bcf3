package blockd

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// A disk that is slow shows in its own time, whatever the client's connection does. Its neighbour's does not.
func TestSlowDiskIsSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const syncTime = time.Second
		r := newPipeRig(t, 2, func(c *Config) {
			c.Disks[1].fault = func(op, _ string) error {
				if op == "sync" {
					time.Sleep(syncTime) // on the bubble's clock
				}
				return nil
			}
		})
		before := r.server.Stats()
		p := r.pipe()
		for i := range 2 {
			require.NoError(t, p.put(r.disk(i).id, 0x100, pattern(1, pageSize)))
		}
		after := r.server.Stats()
		for i := range 2 {
			calls := after[i].Calls.Writes - before[i].Calls.Writes
			took := after[i].Calls.WriteTime - before[i].Calls.WriteTime
			if calls == 0 || (took >= syncTime) != (i == 1) {
				t.Errorf("disk %d: %d calls took %v", i, calls, took)
			}
		}
	})
}

// Requests are counted by what they ask for. A refusal is no failure; a disk that can't write is one.
func TestRequestsAreCounted(t *testing.T) {
	var broken atomic.Bool
	r := newRig(t, 1, func(c *Config) {
		c.Disks[0].fault = func(op, _ string) error {
			if broken.Load() && op == "write" {
				return errors.New("broken")
			}
			return nil
		}
	})
	p, d := r.dial(), r.disk(0).id
	require.NoError(t, p.put(d, 0x100, pattern(1, pageSize)))
	_, _, err := p.get(d, 0x200, pageSize, 0, pageSize)
	wantKind(t, err, eggs.NotExist)
	broken.Store(true)
	if p.put(d, 0x300, pattern(1, pageSize)) == nil {
		t.Fatal("a broken disk has taken a block")
	}
	wait.Until(t, "both puts and the get are counted", func() bool {
		all, conns := r.server.Requests()
		put, get := all[0], all[2]
		return conns == 1 && put.Method == "put" && put.Took.Total() == 2 && put.Failed == 1 &&
			get.Method == "get" && get.Took.Total() == 1 && get.Failed == 0
	})
}
