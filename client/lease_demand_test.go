package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// TestLeasesOnDemand: how long a program that has looked a name up delays the next writer of its directory.
func TestLeasesOnDemand(t *testing.T) {
	for _, x := range []struct {
		what            string
		lookups         int
		closes, queries bool // queries: its last lookup needs one
		least, most     time.Duration
	}{
		{"a short program is cut off", 10, false, true, 0, 10 * time.Millisecond},
		{"a long program is cut off", 50, false, false, 100 * time.Millisecond, 300 * time.Millisecond},
		{"a long program closes", 50, true, false, 0, 10 * time.Millisecond},
	} {
		bubble.Run(t, func(t *testing.T) {
			network := memnet.New(1)
			w, writer := newCluster(t, memcluster.Config{Network: network.Host("127.0.0.1")})
			dir := mkdir(t, writer, eggs.Root, "dir")
			file := put(t, writer, dir, "f", nil)
			c := w.ClientWith(client.Options{LeaseOnDemand: true, Network: network.Host("10.0.0.2")})
			for range x.lookups {
				lookupID(t, c, dir, "f")
			}
			if n := queriesOf(w, func() { lookupID(t, c, dir, "f") }); (n > 0) != x.queries {
				t.Errorf("%s: its last lookup takes %d queries", x.what, n)
			}
			if x.closes {
				must(t, c.Close())
			}
			network.Set("127.0.0.1", "10.0.0.2", memnet.Path{Delay: time.Minute})
			start := time.Now()
			must(t, writer.Unlink(bg, dir, "f", file))
			if took := time.Since(start); took < x.least || took > x.most {
				t.Errorf("%s: the writer waits for %v", x.what, took)
			}
			network.Heal()
		})
	}
}
