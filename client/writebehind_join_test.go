package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/wire"
)

// TestChangesOutlastJoinedCreate: what fails a new file does not fail the changes that share its request.
func TestChangesOutlastJoinedCreate(t *testing.T) {
	for name, c := range map[string]struct {
		kind     eggs.Kind
		requests int
		outage   time.Duration
		created  string
	}{
		"full data directory": {eggs.NoSpace, 1, 0, "last=a new file\n"},
		"expired session":     {eggs.Indeterminate, 1 << 20, 48 * time.Hour, ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				removed, changed := x.put("removed"), x.put("changed")
				x.put("old")
				x.ok(x.wb.Sync(bg))
				x.w.Refuse(wire.MethodShard, c.requests, eggs.E("", c.kind, "injected"))
				x.put("a new file")
				x.ok(x.wb.Rename(bg, x.dir, "a new file", x.dir, "last", false))
				x.ok(x.wb.Unlink(bg, x.dir, "removed", removed))
				_, err := x.wb.SetAttr(bg, changed, client.SetAttr{Mode: new(uint32(0o600))})
				x.ok(err)
				x.ok(x.wb.Rename(bg, x.dir, "old", x.dir, "new", false))
				time.Sleep(500 * time.Millisecond)
				x.w.Advance(c.outage)
				x.w.Calm()
				if err := x.wb.Sync(bg); (err == nil) != (c.created != "") {
					t.Errorf("Sync: %v", err)
				}
				wantTree(t, x.other, x.dir, "changed=changed\n"+c.created+"new=old")
				if a, err := x.other.Stat(bg, changed); err != nil || a.Mode != 0o600 {
					t.Errorf("the mode is %o: %v", a.Mode, err)
				}
			})
		})
	}
}

// TestCacheAfterJoinedChanges: the cache has the shard's entries, and stays complete after temporary files.
func TestCacheAfterJoinedChanges(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("a")
		x.ok(x.wb.Sync(bg))
		queries := x.w.Count(wire.MethodShardQuery)
		x.ok(x.wb.Rename(bg, x.dir, "a", x.dir, "b", false))
		x.put("tmp")
		x.ok(x.wb.Rename(bg, x.dir, "tmp", x.dir, "c", false))
		x.ok(x.wb.Unlink(bg, x.dir, "lock", x.put("lock")))
		x.ok(x.wb.Sync(bg))
		cached, _, _, err := x.wb.ReadDir(bg, x.dir, 0, 10, true)
		x.ok(err)
		if n := x.w.Count(wire.MethodShardQuery) - queries; n != 0 || len(cached) != 2 {
			t.Errorf("%d entries took %d queries", len(cached), n)
		}
		for _, e := range cached {
			stored, err := x.other.Lookup(bg, x.dir, e.Name)
			if x.ok(err); e.Time != stored.Time {
				t.Errorf("%s has the time %d in the cache, and %d in the shard", e.Name, e.Time, stored.Time)
			}
		}
	})
}
