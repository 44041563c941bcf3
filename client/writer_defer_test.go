package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestDeferredUploadObeysLimits: below a limit Close defers the files that fit, and refuses the next one itself.
func TestDeferredUploadObeysLimits(t *testing.T) {
	const fit = 3
	limit := uint64(fit*len(blockFile) + 100)
	for _, policies := range []*wire.Policies{
		{Quota: &wire.QuotaPolicy{MaxBytes: limit}}, {Stored: &wire.StoredPolicy{MaxBytes: limit}},
	} {
		withUploads(t, time.Minute, func(x *writeBehindTest) {
			x.openWindow()
			home := mkdir(x.T, x.wb, eggs.Root, "home")
			x.ok(x.wb.SetPolicy(bg, home, policies, 0))
			x.dir = mkdir(x.T, x.wb, home, "dir")
			for i := range fit {
				x.upload(fmt.Sprint(i))
			}
			x.ok(x.count(fit, x.wb.Pending(), nil))
			if err := write(x.wb, x.dir, "more", len(blockFile)); eggs.KindOf(err) != eggs.Quota {
				x.Errorf("beyond %v: %v", policies, err)
			}
			x.ok(x.wb.Sync(bg))
			x.wantUploaded(x.dir, fit)
			if policies.Quota != nil { // deferred files could far exceed it before the next report
				x.ok(write(x.wb, x.dir, "small", 1))
				x.ok(x.count(0, x.wb.Pending(), nil))
			}
		})
	}
}

// TestUndeferredUploadTakesOneCommit: in a directory that another client reads, write-behind costs no second commit.
func TestUndeferredUploadTakesOneCommit(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		const files = 20
		before := 0
		for i := range 2 * files {
			if i == files { // by now it has lost its exclusive lease, and has block leases
				before = x.w.Count(wire.MethodShard)
			}
			x.upload(fmt.Sprint(i))
			_, err := x.other.Lookup(bg, x.dir, fmt.Sprint(i))
			x.ok(err)
		}
		if n := x.w.Count(wire.MethodShard) - before; n > files*5/4 { // a few renew leases
			x.Errorf("%d files took %d commits", files, n)
		}
	})
}
