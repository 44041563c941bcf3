package lease

import "testing"

// TestTransactionUnderSharedLease: the name that a mkdir has created is cached, unless it may have changed since.
func TestTransactionUnderSharedLease(t *testing.T) {
	for what, test := range map[string]struct {
		before, during func(*testCache)
		want           State
	}{
		"undisturbed": {func(c *testCache) { c.lease(1) }, func(*testCache) {}, Hit},
		"recalled":    {func(c *testCache) { c.lease(1) }, func(c *testCache) { c.Recall(modelDirs[:1]); c.lease(3) }, Miss},
		"leased late": {func(*testCache) {}, func(c *testCache) { c.lease(3) }, Miss},
		"new leader": {
			func(c *testCache) { c.lease(1) },
			func(c *testCache) { c.Granted(c.Begin(), Epoch{Term: 2, Generation: 1}, reply(3)) }, Miss,
		},
		"another name": {
			func(c *testCache) { c.lease(1) },
			func(c *testCache) { c.Change([]Touch{{Inode: modelDirs[0], Name: "other"}}) }, Hit,
		},
		"overtaken":  {func(c *testCache) { c.lease(1) }, func(c *testCache) { c.Change(ownName).End(nil) }, Miss},
		"overlapped": {func(c *testCache) { c.lease(1); c.Change(ownName) }, func(*testCache) {}, Miss},
	} {
		t.Run(what, func(t *testing.T) {
			c := newTestCache(t)
			test.before(c)
			o := c.Change(ownName)
			test.during(c)
			o.EndTransaction(entry("name", 2, nil), func(a attr) *attr { return &a })
			c.name(test.want, 2)
			if what == "undisturbed" {
				c.attr(modelDirs[0], Hit, 1)
			} else {
				c.attr(modelDirs[0], Miss, 0)
			}
		})
	}
}
