package client_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
)

const clientHost = "10.0.0.100"

var nodeHosts = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

// shapedCluster is three nodes with two disks each and a client, each on a link of its own. Times are those of the
// bubble's clock.
type shapedCluster struct {
	*testing.T
	net *memnet.Network
	w   *memcluster.World
	c   *client.Client
}

func withShapedCluster(t *testing.T, o client.Options, test func(x *shapedCluster)) {
	bubble.Run(t, func(t *testing.T) {
		x := &shapedCluster{T: t, net: memnet.New(seed.Get(t))}
		config := memcluster.Config{Network: x.net.Host(clientHost)}
		for _, host := range nodeHosts {
			config.Hosts = append(config.Hosts, x.net.Host(host))
		}
		x.w = memcluster.New(t, config)
		x.c = x.w.ClientWith(o)
		defer x.net.Heal()
		test(x)
	})
}

// carries fails the test if the client's link carries a tenth more than so many bytes during the work.
func (x *shapedCluster) carries(bytes int, work func()) {
	x.Helper()
	before := x.net.Traffic(clientHost).StreamBytes
	work()
	if got := x.net.Traffic(clientHost).StreamBytes - before; got > bytes*11/10 {
		x.Errorf("the link has carried %d bytes for %d: %+v", got, bytes, x.c.Counters())
	}
}

func (x *shapedCluster) wantFullWidth(id eggs.InodeID) {
	x.Helper()
	for _, s := range spansOf(x.T, x.c, id) {
		if want := (eggs.Parity{D: 4, P: 2}); s.Parity != want {
			x.Errorf("a span is stored as %v, want %v", s.Parity, want)
		}
	}
}

// TestFullLink: transfers that take much longer than every timeout succeed, are sent once, and keep their layout.
// Deadlines for an amount of bytes used to fail them with NoSpace, narrow their spans, and multiply their traffic.
func TestFullLink(t *testing.T) {
	needs.Time(t)
	for name, c := range map[string]struct {
		hosts         []string
		streams, size int
		writeBehind   bool
	}{
		"one stream on the client's link":   {hosts: []string{clientHost}, streams: 1, size: 4 << 20},
		"many streams on the nodes' links":  {hosts: nodeHosts, streams: 24, size: 1 << 20},
		"write-behind on the client's link": {hosts: []string{clientHost}, streams: 4, size: 1 << 20, writeBehind: true},
	} {
		t.Run(name, func(t *testing.T) {
			withShapedCluster(t, client.Options{Timeout: 5 * time.Second, WriteBehind: c.writeBehind}, func(x *shapedCluster) {
				for _, host := range c.hosts {
					x.net.SetRate(host, 150_000)
				}
				data, ids, dir := content(c.size), make([]eggs.InodeID, c.streams), mkdir(x.T, x.c, eggs.Root, "d")
				together := func(do func(i int)) {
					var all sync.WaitGroup
					for i := range ids {
						all.Go(func() { do(i) })
					}
					all.Wait()
				}
				x.carries(c.streams*c.size*3/2, func() {
					together(func(i int) { ids[i] = put(x.T, x.c, dir, fmt.Sprint(i), data) })
					must(x.T, x.c.Sync(bg))
				})
				x.carries(c.streams*c.size, func() { together(func(i int) { wantContent(x.T, x.c, ids[i], data) }) })
				together(func(i int) { x.wantFullWidth(ids[i]) })
			})
		})
	}
}

// TestSlowNode: a write waits for a node with a slow link, since the span needs it. Reads go around it, and return when
// the link is good again.
func TestSlowNode(t *testing.T) {
	needs.Time(t)
	withShapedCluster(t, client.Options{}, func(x *shapedCluster) {
		x.net.SetRate(clientHost, 2_000_000)
		x.net.SetRate(nodeHosts[2], 100_000)
		data := content(1 << 20)
		var ids []eggs.InodeID
		for i := range 12 {
			x.carries(len(data)*3/2, func() { ids = append(ids, put(x.T, x.c, eggs.Root, fmt.Sprint(i), data)) })
			x.wantFullWidth(ids[i])
		}
		slowGets := func() int {
			disks := x.w.Disks()[4:]
			before := disks[0].Gets() + disks[1].Gets()
			for _, id := range ids {
				wantContent(x.T, x.c, id, data)
			}
			return disks[0].Gets() + disks[1].Gets() - before
		}
		whileSlow := slowGets()
		x.net.SetRate(nodeHosts[2], 0)
		time.Sleep(time.Minute)
		if afterwards := slowGets(); whileSlow > 2 || afterwards < 8 {
			x.Errorf("%d reads from the node while it was slow, and %d afterwards", whileSlow, afterwards)
		}
	})
}

// TestFailuresOnFullLink: overload does not hide a failure. Reads and writes still leave a hung disk, and a node that
// only this client can't reach.
func TestFailuresOnFullLink(t *testing.T) {
	for name, fault := range map[string]func(x *shapedCluster){
		"hung disk": func(x *shapedCluster) { x.w.Disks()[5].Stall(true) },
		"partition": func(x *shapedCluster) { x.net.Set(clientHost, nodeHosts[2], memnet.Path{Cut: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			withShapedCluster(t, client.Options{}, func(x *shapedCluster) {
				leadAll(x.w, 0)
				data := content(1 << 20)
				ids := []eggs.InodeID{put(x.T, x.c, eggs.Root, "a", data), put(x.T, x.c, eggs.Root, "b", data)}
				x.net.SetRate(clientHost, 1_000_000)
				fault(x)
				defer x.w.Disks()[5].Stall(false)
				for _, id := range ids {
					inTime := within(x.T, 6*time.Second)
					wantContent(x.T, x.c, id, data)
					inTime()
				}
				defer within(x.T, 25*time.Second)() // the missing proof, the wait for disks, and three transfers
				wantContent(x.T, x.c, put(x.T, x.c, eggs.Root, "c", data), data)
			})
		})
	}
}

// TestWriteBehindWaitsForSlowDisk: a pending span was narrowed when one disk took 250 ms, although nobody waited for it.
func TestWriteBehindWaitsForSlowDisk(t *testing.T) {
	withShapedCluster(t, client.Options{WriteBehind: true}, func(x *shapedCluster) {
		x.w.Disks()[0].SlowPuts(3 * time.Second)
		id := put(x.T, x.c, mkdir(x.T, x.c, eggs.Root, "d"), "f", content(1<<20))
		if x.c.Pending() == 0 {
			x.Fatal("the file is not pending")
		}
		must(x.T, x.c.Sync(bg))
		x.wantFullWidth(id)
	})
}

// TestLaterUploadsAreNoProgress: a Sync that waits for a shard without a leader times out, although the client keeps
// storing files in another shard.
func TestLaterUploadsAreNoProgress(t *testing.T) {
	withUploads(t, 5*time.Second, func(x *writeBehindTest) {
		elsewhere := x.dir
		for i := 0; elsewhere.Shard() == x.dir.Shard(); i++ {
			elsewhere = mkdir(x.T, x.other, eggs.Root, fmt.Sprint("elsewhere", i))
		}
		time.Sleep(time.Minute)
		put(x.T, x.wb, x.dir, "stuck", []byte("inline"))
		g := x.dir.Shard().Group()
		defer x.w.Lead(g, x.w.Leader(g))
		x.w.Lead(g, memcluster.Nobody)
		synced := make(chan error, 1)
		go func() { synced <- x.wb.Sync(bg) }()
		for i := range 10 {
			time.Sleep(time.Second)
			put(x.T, x.wb, elsewhere, fmt.Sprint(i), blockFile)
		}
		if len(synced) == 0 || <-synced == nil {
			x.Error("Sync has not failed")
		}
	})
}

// TestInlineFilesOnSlowLink: another client sees all closed files. Their content used to delay the renewals of the
// lease, so that nobody waited for them.
func TestInlineFilesOnSlowLink(t *testing.T) {
	withShapedCluster(t, client.Options{WriteBehind: true}, func(x *shapedCluster) {
		other := x.w.ClientWith(client.Options{Network: x.net.Host("10.0.0.101")})
		x.net.SetRate(clientHost, 600_000)
		dir := mkdir(x.T, x.c, eggs.Root, "d")
		for i := range 200 {
			put(x.T, x.c, dir, fmt.Sprint(i), content(12_000))
		}
		if list, _, _, err := other.ReadDir(bg, dir, 0, 1000, true); len(list) != 200 {
			x.Errorf("%d of 200 files are listed: %v", len(list), err)
		}
	})
}

// TestWideSpanKeepsSlowDisks: small files can spare two of a node's three disks, and found them slow. Spans of 4+2 then
// avoided both too, and had three blocks on another node.
func TestWideSpanKeepsSlowDisks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Disks: 3, Network: inMemory(t)})
		slow := w.Disks()[:3]
		for _, d := range slow {
			d.SlowPuts(time.Second)
		}
		for i := range 6 {
			put(t, c, eggs.Root, fmt.Sprint(i), blockFile)
		}
		blocks := func() int { return slow[0].Len() + slow[1].Len() + slow[2].Len() }
		before := blocks()
		put(t, c, eggs.Root, "wide", content(1<<20))
		if got := blocks() - before; before < 2 || got != 2 {
			t.Errorf("the slow node has %d blocks of six small files, and %d of a span of 4+2", before, got)
		}
	})
}
