package vfs

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// removalCost is what the cluster does for a mount.
type removalCost struct {
	changes, queries, transactions int // requests, without the renewals of leases
	entries                        int // of the shards; a transaction also takes one of the coordinator
	recalls                        int
	waits                          int // commits that the caller has waited for, one after the other
}

// commitTime is longer than all round trips of a removal together.
const commitTime = 100 * time.Millisecond

func (m *testFS) costOf(f func()) removalCost {
	count := func() (c removalCost) {
		w := m.world
		for g, n := range w.Groups() {
			if g != eggs.CDCGroup {
				c.entries += int(n)
			}
		}
		c.changes, c.queries = w.Count(wire.MethodShard), w.Count(wire.MethodShardQuery)
		c.transactions, c.recalls = w.Count(wire.MethodCdc), w.Recalls()
		return c
	}
	a, begun := count(), time.Now()
	f()
	waits := int(time.Since(begun) / commitTime)
	time.Sleep(time.Second) // for what follows in the background
	b := count()
	return removalCost{
		b.changes - a.changes, b.queries - a.queries, b.transactions - a.transactions, b.entries - a.entries,
		b.recalls - a.recalls, waits,
	}
}

// removeTree makes the calls that a kernel makes for rm -r. Older ones ask for the parent's attributes each time.
func (m *testFS) removeTree(parent eggs.InodeID, name string) {
	m.t.Helper()
	c := Caller{PID: 1}
	_, err := m.GetAttr(m.ctx, parent, false)
	m.ok(err)
	e, err := m.Lookup(m.ctx, c, parent, name)
	m.ok(err)
	if !e.ID.IsDir() {
		m.ok(m.Unlink(c, parent, name))
		return
	}
	var names []string
	dir := m.OpenDir(e.ID)
	m.ok(dir.ReadPlus(m.ctx, AfterDotDot, func(e DirEntry) bool { names = append(names, e.Name); return true },
		func(Entry) {}))
	dir.Close()
	for _, name := range names {
		m.removeTree(e.ID, name)
	}
	m.ok(m.Rmdir(m.ctx, c, parent, name))
}

// makeDir makes a directory of empty files.
func (m *testFS) makeDir(parent eggs.InodeID, name string, files int) eggs.InodeID {
	m.t.Helper()
	dir, err := m.Mkdir(Caller{PID: 1}, parent, name, 0o755)
	m.ok(err)
	for i := range files {
		_, err := m.Mknod(Caller{PID: 1}, dir.ID, fmt.Sprint("f", i), 0o644, eggs.Special{})
		m.ok(err)
	}
	return dir.ID
}

// TestRemovalCost counts what rm -r costs the cluster, for a directory of ten files in its parent's shard and in
// another one, and for a directory that has five of them and ten files. With write-behind, each rmdir in that one
// also sends the unlinks that were listed before it. TestRemovalRequests in package fuse counts the kernel's requests.
func TestRemovalCost(t *testing.T) {
	for _, tc := range []struct {
		behind          bool
		near, far, tree removalCost
	}{
		{false, removalCost{10, 0, 1, 11, 0, 12}, removalCost{10, 0, 1, 13, 0, 14}, removalCost{60, 0, 6, 66, 0, 72}},
		{true, removalCost{1, 0, 1, 2, 0, 2}, removalCost{1, 0, 1, 4, 0, 4}, removalCost{10, 0, 6, 16, 0, 12}},
	} {
		runInCluster(t, client.Options{WriteBehind: tc.behind}, &wire.Policies{}, func(m *testFS) {
			m.config.DirTimeout = time.Second
			top := m.makeDir(eggs.Root, "top", 1) // the first directories are in one shard, which is not the root's
			m.makeDir(top, "near", 10)
			m.makeDir(eggs.Root, "far", 10)
			tree := m.makeDir(top, "tree", 10)
			for i := range 5 {
				m.makeDir(tree, fmt.Sprint("d", i), 10)
			}
			time.Sleep(5 * time.Second) // registrations end
			m.world.SlowCommits(commitTime)
			check := func(parent eggs.InodeID, name string, want removalCost) {
				for _, dir := range []eggs.InodeID{eggs.Root, top} { // leases, as a path walk takes them
					_, err := m.GetAttr(m.ctx, dir, false)
					m.ok(err)
				}
				if got := m.costOf(func() { m.removeTree(parent, name) }); got != want {
					t.Errorf("write-behind %v, %s: %+v, want %+v", tc.behind, name, got, want)
				}
			}
			check(top, "near", tc.near)
			check(eggs.Root, "far", tc.far)
			check(top, "tree", tc.tree)
		})
	}
}
