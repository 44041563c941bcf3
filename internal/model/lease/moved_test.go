package lease

import (
	"testing"

	"eggsfs/eggs"
)

// TestMovedFile: whatever ends one of its two leases ends its attributes, also while they are in flight.
func TestMovedFile(t *testing.T) {
	file := modelFile(1)
	own := Epoch{uint32(eggs.InodeID(file).Shard()), 1, 1}
	list := func(c *testCache) {
		r := reply(1)
		r.Names[0].Attr = nil
		c.Granted(c.Begin(), firstLease, r)
	}
	for what, test := range map[string]struct {
		event func(*testCache)
		want  State
	}{
		"undisturbed":   {func(*testCache) {}, Hit},
		"file recalled": {func(c *testCache) { c.Recall([]uint64{file}) }, Miss},
		"name recalled": {func(c *testCache) { c.Recall(modelDirs[:1]); list(c) }, Miss},
		"own change":    {func(c *testCache) { c.Change([]Touch{{Inode: file}}).End(nil) }, Miss},
		"own rename":    {func(c *testCache) { c.Change(ownName).End(nil); list(c) }, Miss},
		"file's leader": {func(c *testCache) { c.Renewed(c.Begin(), Epoch{own.Group, 2, 1}) }, Miss},
		"name's leader": {func(c *testCache) { c.Renewed(c.Begin(), Epoch{0, 2, 1}) }, Miss},
		"name expired":  {func(c *testCache) { c.clock += Trust; c.Renewed(c.Begin(), own) }, Miss},
		"file expired":  {func(c *testCache) { c.clock += Trust; c.Renewed(c.Begin(), firstLease) }, Expired},
	} {
		t.Run(what, func(t *testing.T) {
			for _, inFlight := range []bool{false, true} {
				c := newTestCache(t)
				list(c)
				q, name := c.Begin(), c.Moved(file)
				if inFlight {
					test.event(c)
				}
				if c.GrantedMoved(q, own, name, attr{7}); !inFlight {
					test.event(c)
				}
				c.attr(file, test.want, 7)
			}
		})
	}
}

// TestOlderFile: a change is deferred only in the file's home, and its reply does not undo a recall.
func TestOlderFile(t *testing.T) {
	file := modelFile(1)
	for _, home := range []uint64{0, modelDirs[1], modelDirs[0]} {
		c, r := newTestCache(t), reply(1)
		r.Exclusive, r.WriteBehind, r.Names[0].Home = true, true, home
		c.Granted(c.Begin(), firstLease, r)
		o, _ := c.ApplyAttrLocally(file, true, func(attr) *attr { return &attr{2} })
		if (o != nil) != (home == r.Dir) {
			t.Fatalf("home %x: deferred: %t", home, o != nil)
		}
		if o != nil {
			c.attr(file, Hit, 2)
			c.Recall([]uint64{file})
			o.End(&Outcome[attr]{Epoch: firstLease, Attrs: map[uint64]*attr{file: {2}}})
			c.attr(file, Miss, 0)
		}
	}
}
