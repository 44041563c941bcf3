package client_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// TestLeasesBeyondTrust: when renewals expired before they arrived, each lookup and each deferred change tried eight of
// them. They must cost no more than without a cache, and the cache must work again when the delay ends.
func TestLeasesBeyondTrust(t *testing.T) {
	for _, writeBehind := range []bool{false, true} {
		for _, trip := range []time.Duration{270 * time.Millisecond, 500 * time.Millisecond, 1500 * time.Millisecond} {
			bubble.Run(t, func(t *testing.T) {
				network := memnet.New(1)
				w := memcluster.New(t, memcluster.Config{Network: network.Host("127.0.0.1")})
				c := w.ClientWith(client.Options{Lease: true, WriteBehind: writeBehind, Network: network.Host("10.0.0.2")})
				dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
				name, id := "", eggs.InodeID(0)
				create := func() {
					name = fmt.Sprint("after", id)
					id = memcluster.Put(t, c, dir, name, 100)
				}
				lookup := func() {
					if e, err := c.Lookup(bg, dir, name); err != nil || e.Target != id {
						t.Fatalf("%s: %v, %v", name, e, err)
					}
				}
				costs := func(what string, trips int, f func()) {
					begin, changes := time.Now(), w.Count(wire.MethodShard)
					f()
					trips = max(trips, min(w.Count(wire.MethodShard)-changes, 2)) // a file may have to be constructed first
					if got := int(time.Since(begin) / trip); got > trips {
						t.Errorf("write-behind %v at %v: %s takes %d round trips", writeBehind, trip, what, got)
					}
				}
				create()
				lookup()
				network.Set("10.0.0.2", "127.0.0.1", memnet.Path{Delay: trip})
				create() // write-behind defers it under the last lease
				time.Sleep(2 * trip)
				costs("the first lookup", 2, lookup)
				for range 3 {
					_, err := c.FreshPolicies(bg, dir) // or they would expire during some create
					must(t, err)
					costs("a create", 1, create)
					costs("a lookup", 1, lookup)
				}
				network.Heal()
				for range 3 {
					time.Sleep(2 * trip)
					lookup()
				}
				trip = time.Microsecond
				costs("a cached lookup", 0, lookup)
			})
		}
	}
}
