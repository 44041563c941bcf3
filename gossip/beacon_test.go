package gossip

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
)

// queuedCluster has a host for each node. The link of node 1 is the one with faults.
type queuedCluster struct {
	net   *memnet.Network
	peers []*peer
}

func hostOfNode(id eggs.NodeID) string { return fmt.Sprintf("10.0.0.%d", uint64(id)) }

func newQueuedCluster(t *testing.T, nodes eggs.NodeID) queuedCluster {
	q, key := queuedCluster{net: memnet.New(1)}, newKey(t)
	for id := eggs.NodeID(1); id <= nodes; id++ {
		p := start(t, cluster{net: q.net.Host(hostOfNode(id)), host: hostOfNode(id), key: key}, id, 0)
		for _, other := range q.peers {
			p.join(other)
		}
		q.peers = append(q.peers, p)
	}
	time.Sleep(5 * time.Second)
	return q
}

func (q queuedCluster) setLink(in, out memnet.Path) {
	for _, p := range q.peers[1:] {
		q.net.Set(hostOfNode(p.id), hostOfNode(1), in)
		q.net.Set(hostOfNode(1), hostOfNode(p.id), out)
	}
}

// fill lets both queues grow to 1.5 s, and keeps them full. It fails if any node is declared dead.
func (q queuedCluster) fill(t *testing.T) {
	const step = 50 * time.Millisecond
	for passed := time.Duration(0); passed < 30*time.Second; passed += step {
		queue := memnet.Path{Delay: min(passed/8, 1500*time.Millisecond)}
		q.setLink(queue, queue)
		time.Sleep(step)
		for _, p := range q.peers {
			if !alive(len(q.peers))(p.g.View()) {
				t.Fatalf("after %v node %d has declared a live node dead: %+v", passed, p.id, p.g.View().Nodes)
			}
		}
	}
}

// TestDeepQueue: a node behind a full link refuted suspicions too late, and was declared dead again and again. The
// beacons that prevent this end when the queue has drained.
func TestDeepQueue(t *testing.T) {
	needs.Time(t)
	for _, nodes := range []eggs.NodeID{2, 3, 8} {
		bubble.Run(t, func(t *testing.T) {
			q := newQueuedCluster(t, nodes)
			q.fill(t)
			q.net.Heal()
			time.Sleep(time.Minute)
			for _, p := range q.peers {
				if due := p.g.nextBeacons(); len(due) > 0 || !alive(len(q.peers))(p.g.View()) {
					t.Errorf("node %d sends the beacons %v, and sees %+v", p.id, due, p.g.View().Nodes)
				}
			}
		})
	}
}

// TestBeaconsEndWithContact: a cut in either direction ends the proof of life before memberlist can have a verdict, so
// beacons never delay one.
func TestBeaconsEndWithContact(t *testing.T) {
	for _, cut := range []struct{ in, out bool }{{true, false}, {false, true}, {true, true}} {
		bubble.Run(t, func(t *testing.T) {
			q := newQueuedCluster(t, 3)
			observer := q.peers[1]
			proven := func() bool {
				observer.g.mu.Lock()
				defer observer.g.mu.Unlock()
				return observer.g.members[1].contact.provesLife()
			}
			observer.g.probeWasLate(1)
			time.Sleep(time.Second)
			if !proven() {
				t.Fatal("no beacons pass")
			}
			q.setLink(memnet.Path{Cut: cut.in}, memnet.Path{Cut: cut.out})
			c := observer.g.listConfig("")
			time.Sleep(c.ProbeTimeout + time.Duration(c.SuspicionMult)*c.ProbeInterval)
			if proven() {
				t.Errorf("%+v: beacons still prove life", cut)
			}
			observer.sees(2*time.Second, "node 1 dead", state(1, Dead))
		})
	}
}

// TestDeathBehindDeepQueue: a verdict that was overruled takes effect when the beacons stop.
func TestDeathBehindDeepQueue(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		q := newQueuedCluster(t, 3)
		q.fill(t)
		q.peers[0].kill()
		for _, p := range q.peers[1:] {
			p.sees(2*time.Second, "node 1 dead", state(1, Dead))
		}
	})
}
