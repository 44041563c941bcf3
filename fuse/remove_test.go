package fuse

import (
	"testing"
	"time"
)

// TestRemovalRequests counts the kernel's requests for rm -r. A file takes a LOOKUP and an UNLINK. Older kernels also
// ask for the parent's attributes after each change. TestBudget in package mounts counts what they cost the cluster.
func TestRemovalRequests(t *testing.T) {
	const files, dirs = 20, 3
	r := newTestMount(t, func(c *Config) { c.Measure, c.DirTimeout = true, time.Hour })
	r.sh("mkdir -p tree/{a,b}; touch tree/{a,b}/{0..9}")
	count := func() (n [operations]uint64) {
		for op := range n {
			c := r.m.fs.measures.took[op].Counts()
			n[op] = c.Total()
		}
		return n
	}
	before := count()
	r.sh("rm -r tree")
	most := [operations]uint64{
		opUnlink: files, opRmdir: dirs, opLookup: files + dirs, opGetAttr: files + 3*dirs, opReadDir: 3 * dirs,
		opStatFS: dirs,
	}
	for op, n := range count() {
		if n -= before[op]; n > most[op] {
			t.Errorf("%d %s requests, want at most %d", n, operationNames[op], most[op])
		}
	}
	r.absent("tree")
}
