package client

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/wire"
)

const (
	// watchStart is how long a first question waits until the node can recall what it will lease.
	watchStart = 200 * time.Millisecond
	// watchAgain is how long a node without that connection is asked as if there were no leases.
	watchAgain = time.Second
	// keepTime is for one answer about leases. When it takes longer the directories are asked for instead.
	keepTime = time.Second
)

// leaseNode is a node that leases directories to this client.
type leaseNode struct {
	l      *leases
	id     eggs.NodeID
	ctx    context.Context
	cancel context.CancelFunc
	up     chan struct{} // closed when recalls come, or have failed to
	begun  time.Time

	mu       sync.Mutex
	failed   bool
	answers  []*wire.Recall // to be sent
	sending  bool
	renewing chan struct{} // closed when the renewal on its way has ended; nil: there is none
	renewed  bool          // what it brought
}

// node returns the node that leads a group, and begins to take its recalls. It returns nil when there is none that
// leases directories.
func (l *leases) node(g eggs.GroupID) *leaseNode {
	id := l.c.rpc.Leader(l.c.rpc.Map(), g)
	if id == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.nodes[id]
	if n != nil && (!n.hasFailed() || time.Since(n.begun) < watchAgain) {
		return n
	}
	n = &leaseNode{l: l, id: id, up: make(chan struct{}), begun: time.Now()}
	n.ctx, n.cancel = context.WithCancel(l.c.ctx)
	if !l.c.spawn(n.watch) {
		n.cancel()
		return nil
	}
	l.nodes[id] = n
	return n
}

func (n *leaseNode) hasFailed() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failed
}

// ready reports whether the node leases directories. It waits a moment for a new connection.
func (n *leaseNode) ready(ctx context.Context) bool {
	select {
	case <-n.up:
		return !n.hasFailed()
	default:
	}
	timer := time.NewTimer(watchStart)
	defer timer.Stop()
	select {
	case <-n.up:
	case <-timer.C:
		return false
	case <-ctx.Done():
		return false
	}
	return !n.hasFailed()
}

// watch takes recalls until the connection ends.
func (n *leaseNode) watch() {
	defer n.cancel()
	once := sync.OnceFunc(func() { close(n.up) })
	conn, err := n.l.c.rpc.Conn(n.ctx, n.id)
	if err == nil && conn.Peer().GetMaxVersion() < leaseVersion {
		err = eggs.E("client.WatchRecalls", eggs.Version, "the node leases no directories yet")
	}
	if err == nil {
		err = conn.Stream(n.ctx, wire.MethodWatchRecalls, &wire.WatchRecalls{Holder: n.l.holder}, func(b []byte) error {
			r := &wire.Recall{}
			if err := r.UnmarshalVT(b); err != nil {
				return &eggs.Error{Op: "client.WatchRecalls", Kind: eggs.Corrupt, Err: err}
			}
			if r.Number == 0 {
				once()
				return nil
			}
			n.l.forget(r)
			if !n.l.c.hasUnsent(r) || !n.l.c.spawn(func() { n.l.c.sendAll(r); n.answer(r) }) {
				n.answer(r)
			}
			return nil
		})
	}
	n.l.c.log.Debug("no recalls from this node", "node", n.id, "err", err)
	n.mu.Lock()
	n.failed = true
	n.mu.Unlock()
	once()
}

// forget works in a recall, before what was shown is sent. A new leader's first one names no inodes.
func (l *leases) forget(r *wire.Recall) {
	l.cache.Seal(r.Group, r.Term)
	l.cache.Recall(r.Inodes)
}

// answer tells the node that a recall was done. Those that come meanwhile are answered together.
func (n *leaseNode) answer(r *wire.Recall) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.answers = append(n.answers, &wire.Recall{Group: r.Group, Term: r.Term, Number: r.Number})
	if n.sending {
		return
	}
	n.sending = n.l.c.spawn(func() {
		for {
			n.mu.Lock()
			all := n.answers
			n.answers = nil
			n.sending = len(all) > 0
			n.mu.Unlock()
			if len(all) == 0 {
				return
			}
			n.keep(n.ctx, &wire.KeepLeases{Answered: all, OnlyAnswer: true})
		}
	})
}

func (n *leaseNode) keep(ctx context.Context, q *wire.KeepLeases) *wire.KeptLeases {
	ctx, cancel := context.WithTimeout(ctx, keepTime)
	defer cancel()
	q.Holder = n.l.holder
	msg, err := n.l.c.CallNode(ctx, n.id, wire.MethodKeepLeases, q, func() wire.Message { return &wire.KeptLeases{} })
	if err != nil {
		return nil
	}
	return msg.(*wire.KeptLeases)
}

// renew asks how the leases stand that a group's leader has given. It reports whether there is an answer.
func (l *leases) renew(ctx context.Context, g eggs.GroupID) bool {
	n := l.node(g)
	if n == nil || !n.ready(ctx) {
		return false
	}
	n.mu.Lock()
	wait := n.renewing
	if wait == nil {
		wait = make(chan struct{})
		n.renewing = wait
		if !l.c.spawn(func() { n.renewAll(wait) }) {
			n.renewing = nil
			n.mu.Unlock()
			return false
		}
	}
	n.mu.Unlock()
	select {
	case <-wait:
	case <-ctx.Done():
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.renewed
}

// beat renews the leases of some groups, also while a recall waits for what must be sent first.
func (l *leases) beat(ctx context.Context, groups map[eggs.GroupID]bool) {
	nodes := map[*leaseNode]bool{}
	for g := range groups {
		if n := l.node(g); n != nil && !nodes[n] {
			nodes[n] = true
			l.c.spawn(func() {
				q := l.cache.Ask()
				defer l.cache.Failed(q)
				kept := n.keep(ctx, &wire.KeepLeases{})
				for _, k := range kept.GetGroups() {
					l.cache.Renewed(q, lease.Stand{Group: k.Group, Term: k.Term, Generation: k.Generation})
				}
				if len(kept.GetUnanswered()) > 0 { // one may have been lost
					l.renew(ctx, g)
				}
			})
		}
	}
}

// renewSoon renews in the background when a quarter of the time is left.
func (l *leases) renewSoon(g eggs.GroupID, left time.Duration) {
	if left > lease.Trust/4 {
		return
	}
	n := l.node(g)
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.renewing == nil && !n.failed {
		wait := make(chan struct{})
		if l.c.spawn(func() { n.renewAll(wait) }) {
			n.renewing = wait
		}
	}
}

// renewAll renews the leases of all groups that the node leads.
func (n *leaseNode) renewAll(done chan struct{}) {
	ok := false
	q := &wire.KeepLeases{}
	for range lookupTries {
		asked := n.l.cache.Ask()
		kept := n.keep(n.ctx, q)
		if kept == nil {
			n.l.cache.Failed(asked)
			break
		}
		ok = true
		stands := map[uint32]bool{}
		for _, k := range kept.Groups {
			stands[k.Group] = true
			n.l.cache.Renewed(asked, lease.Stand{Group: k.Group, Term: k.Term, Generation: k.Generation})
		}
		q = &wire.KeepLeases{}
		for _, r := range kept.Unanswered {
			stands[r.Group] = true
			n.l.forget(r)
			n.l.c.sendAll(r)
			q.Answered = append(q.Answered, &wire.Recall{Group: r.Group, Term: r.Term, Number: r.Number})
		}
		n.l.cache.Failed(asked)
		if len(q.Answered) == 0 {
			n.voidOthers(stands)
			break
		}
	}
	n.mu.Lock()
	n.renewing, n.renewed = nil, ok
	n.mu.Unlock()
	close(done)
}

// voidOthers forgets the leases of groups that this node leads, and of which it knows none.
func (n *leaseNode) voidOthers(stands map[uint32]bool) {
	cluster := n.l.c.rpc.Map()
	for g := range uint32(eggs.Shards) {
		if !stands[g] && n.l.c.rpc.Leader(cluster, eggs.GroupID(g)) == n.id {
			n.l.cache.Void(g)
		}
	}
}
