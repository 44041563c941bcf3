package flow

import (
	"time"

	"eggsfs/internal/progress"
)

// When a node counts as slow.
const (
	minMeasured = 2 * time.Second  // of reading from it; lost packets cause shorter pauses
	maxMeasured = 8 * time.Second  // then the weight of what was measured is halved
	rateLasts   = 30 * time.Second // without reads; then a node that was avoided is measured again

	// minSlowFactor is the least ratio of two nodes' rates. TCP alone shares a link unevenly by up to that.
	minSlowFactor = 4
	// spareFactor is how much faster the client as a whole must receive without waiting for the slow node. If its own
	// link is the limit, it receives equally fast at all times.
	spareFactor = 1.5
)

// rates measures the large reads from each node. It is guarded by Controller.mu.
type rates struct {
	nodes map[string]*node
	total int64 // bytes from all nodes
}

// node is what is known of the path to one address.
type node struct {
	minRTT   time.Duration  // 0: unknown
	carrying progress.Meter // of its lengthy transfers

	reads   int           // in flight
	updated time.Time     // of busy and all
	total   int64         // rates.total at that time
	busy    time.Duration // with a read in flight
	own     int64         // bytes from this node in that time
	all     int64         // bytes from all nodes in that time
}

func (r *rates) of(address string) *node {
	n := r.nodes[address]
	if n == nil {
		if r.nodes == nil {
			r.nodes = map[string]*node{}
		}
		n = &node{}
		r.nodes[address] = n
	}
	return n
}

func (n *node) observeRTT(rtt time.Duration) {
	if n.minRTT == 0 || rtt < n.minRTT {
		n.minRTT = rtt
	}
}

// measured reports whether the time of a transfer depends on a rate, rather than on a latency.
func (t *Transfer) measured() bool { return t.Kind == Read && t.Bytes > smallBytes }

func (r *rates) begin(t *Transfer) {
	if t.measured() {
		r.update(t.node)
		t.node.reads++
	}
}

func (r *rates) end(t *Transfer) {
	if t.measured() {
		r.update(t.node)
		t.node.reads--
	}
}

// received records that so many bytes of a transfer have arrived by now.
func (r *rates) received(t *Transfer, bytes int64) {
	if more := min(bytes, t.Bytes) - t.counted; t.measured() {
		t.counted += more
		t.node.own += more
		r.total += more
		r.update(t.node)
	}
}

func (r *rates) update(n *node) {
	now := time.Now()
	if elapsed := now.Sub(n.updated); n.reads > 0 {
		n.busy, n.all = n.busy+elapsed, n.all+r.total-n.total
	} else if elapsed > rateLasts {
		n.busy, n.own, n.all = 0, 0, 0
	}
	if n.updated, n.total = now, r.total; n.busy > maxMeasured {
		n.busy, n.own, n.all = n.busy/2, n.own/2, n.all/2
	}
}

// rate returns the bytes per second from this node and from all nodes, while it was being read. 0 is unknown.
func (n *node) rate() (own, all float64) {
	if n.busy == 0 || time.Since(n.updated) > rateLasts {
		return 0, 0
	}
	return float64(n.own) / n.busy.Seconds(), float64(n.all) / n.busy.Seconds()
}

// Slow reports whether it is faster to read need blocks from other nodes than one from the node at an address. others
// returns the address of each block that could be read instead. A node without a measurement counts as fast, provided
// that another one is.
func (c *Controller) Slow(address string, need int, others func() []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.rates.of(address)
	if n.busy < minMeasured+c.congestion.patience()/4 || n.carrying.Idle() > rateLasts {
		return false
	}
	own, all := n.rate()
	faster, unknown := 0, 0
	for _, other := range others() {
		switch otherOwn, otherAll := c.rates.of(other).rate(); {
		case otherOwn == 0:
			unknown++
		case otherOwn > float64(max(need, minSlowFactor))*own && otherAll > spareFactor*all:
			faster++
		}
	}
	return own > 0 && faster > 0 && faster+unknown >= need
}
