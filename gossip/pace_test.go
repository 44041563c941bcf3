package gossip

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

const firstMadeUp = 100 // id

func largeDisks(node eggs.NodeID, n int) (disks []DiskInfo) {
	for i := range n {
		disks = append(disks, DiskInfo{
			ID: eggs.DiskID(node)<<16 + eggs.DiskID(i), Class: 1, Capacity: 20 << 40, Free: 10 << 40, Writable: true,
		})
	}
	return disks
}

// makeUp adds living members to a node's view. Memberlist does not know them, so they need not answer probes. Their
// address is that of a real node.
func (p *peer) makeUp(members, disks int, addr string) {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	for i := range members {
		id := eggs.NodeID(firstMadeUp + i)
		p.g.announced(meta{info: NodeInfo{ID: id, Addr: addr}})
		p.g.received(&record{node: id, version: 1, chunks: 1, disks: largeDisks(id, disks)})
	}
}

// drift changes a node's free space a little, advances its epoch, and tells gossip.
func (p *peer) drift() {
	p.mu.Lock()
	p.disks = slices.Clone(p.disks)
	p.disks[0].Free -= 4096
	p.epoch++
	p.mu.Unlock()
	p.g.Update()
}

// idleRate returns the bytes a second that an idle node sends in a cluster of some size. Two nodes are real. Their free
// space drifts, and they report every three seconds, as package node does. The others are made up, and broadcast their
// records as often as the first real one did last.
func idleRate(t *testing.T, members, disks int) (rate int) {
	const reportEvery = 3 * time.Second
	bubble.Run(t, func(t *testing.T) {
		network := memnet.New(1)
		c := cluster{net: network.Host("127.0.0.1"), key: newKey(t)}
		a, b := start(t, c, 1, 0), start(t, c, 2, 0)
		b.join(a)
		for _, p := range []*peer{a, b} {
			p.makeUp(members-2, disks, b.addr)
			p.setDisks(largeDisks(p.id, disks)...)
		}
		// untilRecord returns the number of reports until a broadcasts its record.
		untilRecord := func(each func(report int)) (reports int) {
			before := a.g.version.Load()
			for ; a.g.version.Load() == before; reports++ {
				a.drift()
				b.drift()
				each(reports)
				time.Sleep(reportEvery)
			}
			return reports
		}
		for range repeats {
			untilRecord(func(int) {})
		}
		period, sent := untilRecord(func(int) {}), 0
		announced, before, begin := delegate{a.g}.NodeMeta(0), network.Traffic("127.0.0.1"), time.Now()
		untilRecord(func(report int) {
			for ; sent < (members-2)*(report+1)/period; sent++ {
				id := eggs.NodeID(firstMadeUp + sent%(members-2))
				r := record{node: id, version: uint64(2 + sent), disks: largeDisks(id, disks)}
				for _, chunk := range r.split() {
					delegate{a.g}.NotifyMsg(chunk)
				}
			}
		})
		after := network.Traffic("127.0.0.1")
		// Both nodes are on one host, which counts each byte as sent and as received.
		bytes := (after.StreamBytes + after.PacketBytes - before.StreamBytes - before.PacketBytes) / 4
		rate = bytes / int(time.Since(begin)/time.Second)
		t.Logf("%d members with %d disks: %d bytes/s; a record every %v, an exchange every %v",
			members, disks, rate, time.Duration(period)*reportEvery, a.g.syncEvery().Round(time.Second))
		if !slices.Equal(announced, delegate{a.g}.NodeMeta(0)) {
			t.Error("a new epoch was broadcast")
		}
	})
	return rate
}

// idleLimit is what an idle node may send, in bytes a second: driftRate, syncRate, probes and the headers of packets.
const idleLimit = 5 << 10

// TestIdleTraffic: every node broadcast its disks every three seconds, so that all packets of a large cluster were full.
func TestIdleTraffic(t *testing.T) {
	if rate := idleRate(t, 100, 4); rate > idleLimit {
		t.Errorf("an idle node sends %d bytes/s", rate)
	}
}

// TestLargeClusterLearnsWhatMatters: where small changes wait, a disk that fills up or stops taking blocks does not, and
// epochs still reach the peers, for the detection of outdated copies.
func TestLargeClusterLearnsWhatMatters(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		a, b := start(t, c, 1, 0), start(t, c, 2, 0)
		b.join(a)
		a.makeUp(1000, 4, b.addr)
		for _, d := range []DiskInfo{
			{Free: 5000, Writable: true},
			{Free: 4000, Writable: true},
			{Free: 60, Writable: true},
			{Free: 0, Writable: true},
			{Free: 0},
			{Hung: true},
			{Hung: true, Seeks: true},
		} {
			d.ID, d.Capacity = 7, 10_000
			a.setDisks(d)
			for range repeats {
				a.g.Update()
				synctest.Wait()
			}
			b.sees(time.Second, "the change", func(v *View) bool {
				n, _ := v.Node(1)
				return slices.Equal(n.Disks, []DiskInfo{d})
			})
		}
		a.drift()
		b.sees(time.Second, "the epoch", func(v *View) bool {
			n, _ := v.Node(1)
			return n.Epoch == 1
		})
	})
}

// TestJoinExchangesWithFew: a starting node exchanged states with every peer that it remembered. It must still dial the
// peers of which the first ones know nothing.
func TestJoinExchangesWithFew(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		first, island := start(t, c, 1, 0), start(t, c, 2, 0)
		p := start(t, c, 3, 0)
		_, err := p.g.Join(t.Context(), append(slices.Repeat([]string{first.addr}, 100), island.addr))
		require.NoError(t, err)
		if dials := p.dials.Load(); dials > 2*maxJoining+1 || !alive(3)(p.g.View()) {
			t.Errorf("%d dials; the view is %+v", dials, p.g.View().Nodes)
		}
	})
}

// TestRosterIsMet: the node that retires disks dials a member that it has never met at once, however large the cluster.
func TestRosterIsMet(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		a, b := start(t, c, 1, 0), start(t, c, 2, 0)
		a.makeUp(1000, 1, a.addr)
		a.g.SetRoster(Roster{Members: map[eggs.NodeID]string{2: b.addr}, Decides: true})
		a.sees(time.Second, "the member", state(2, Alive))
	})
}

// TestUnheardReturnIsNoticed: a member that left, or that died and moved, returns and joins other members, and the
// broadcast of that is lost. Its disks must not count as silent until the next periodic exchange.
func TestUnheardReturnIsNoticed(t *testing.T) {
	for _, left := range []bool{true, false} {
		bubble.Run(t, func(t *testing.T) {
			c := newCluster(t)
			a, b := start(t, c, 1, 0), start(t, c, 2, 0)
			was := meta{info: NodeInfo{ID: 2, Addr: b.addr, Start: 1}}
			if !left {
				was.info.Addr = "127.0.0.1:1"
			}
			a.g.mu.Lock()
			a.g.announced(was)
			if left {
				a.g.members[2].departed = was.info.Start
			}
			a.g.gone(2)
			a.g.mu.Unlock()
			a.g.SetRoster(Roster{Members: map[eggs.NodeID]string{2: b.addr}, Decides: true})
			a.sees(time.Minute, "the member", state(2, Alive)) // each round dials one of its addresses at random
		})
	}
}

// TestDroppedFirstRecordIsFetched: a record that arrives before its node's announcement is dropped. The disks must not
// count as silent until a probe happens to reach that node.
func TestDroppedFirstRecordIsFetched(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t)
		a, b := start(t, c, 1, 0), start(t, c, 2, 0)
		b.join(a)
		a.sees(time.Second, "the disks", alive(2))
		a.deaf.Store(true) // no broadcasts, and no answers to probes but by TCP
		a.g.mu.Lock()
		a.g.members[2].version, a.g.members[2].view.Disks = 0, nil
		a.g.publish()
		a.g.mu.Unlock()
		begin := time.Now()
		wait.Until(t, "the disks are back", func() bool { return alive(2)(a.g.View()) })
		if took := time.Since(begin); took > 3*reconnectEvery {
			t.Errorf("fetched after %v", took)
		}
	})
}

// TestSeedsAreDialedWhileMembersAreMissing: nodes that had moved together never met if the name of their seed led to the
// right address only later, and at first to the node itself. Once all have met, the seeds are left alone.
func TestSeedsAreDialedWhileMembersAreMissing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const seed = "seed:3447"
		var target atomic.Pointer[peer]
		c := newCluster(t)
		other := start(t, c, 2, 0)
		c.seeds, c.resolve = []string{seed}, func(addr string) string {
			if addr == seed {
				return target.Load().addr
			}
			return addr
		}
		p := start(t, c, 1, 0)
		target.Store(p)
		p.g.SetRoster(Roster{Members: map[eggs.NodeID]string{1: "127.0.0.1:1", 2: "127.0.0.1:2"}})
		_, err := p.g.Join(t.Context(), c.seeds)
		require.NoError(t, err)
		time.Sleep(10 * reconnectEvery)

		target.Store(other)
		p.sees(20*reconnectEvery, "the other node", alive(2))
		if addr := p.g.someMissing(); addr != "" {
			t.Errorf("%s is dialed although no member is missing", addr)
		}
	})
}
