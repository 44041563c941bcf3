package raftgroup

import (
	"sync"

	"github.com/hashicorp/raft"
)

// inbox keeps the requests of one peer for one group in order. Raft answers them in the same order, so its
// answers need no ids.
type inbox struct {
	in *inbound
	g  *Group

	answers chan raft.RPCResponse // can hold the answers to all requests that raft has: raft never waits

	mu      sync.Mutex
	held    []request // requests that raft has, oldest first; at most maxConsumer
	waiting []request // requests that raft does not have yet; at most maxInbox
	running bool      // collect runs
}

type request struct {
	id   uint64
	cmd  any
	size int // bytes
}

func (x *inbox) add(q request) error {
	x.mu.Lock()
	if len(x.waiting) >= maxInbox {
		x.mu.Unlock()
		x.in.bytes.Add(-int64(q.size))
		return x.in.refuse(x.g.id, q.id, errInboxFull)
	}
	if len(x.waiting) > 0 || len(x.held) >= maxConsumer || !x.push(q) {
		x.waiting = append(x.waiting, q)
	}
	start := !x.running
	x.running = true
	x.mu.Unlock()
	if start {
		go x.collect()
	}
	return nil
}

// push gives q to raft, unless raft's queue is full. The caller holds mu.
func (x *inbox) push(q request) bool {
	select {
	case x.g.trans.consumer <- raft.RPC{Command: q.cmd, RespChan: x.answers}:
		x.held = append(x.held, q)
		return true
	default:
		return false
	}
}

// collect sends raft's answers back, and gives raft the waiting requests, until neither are left.
func (x *inbox) collect() {
	for {
		x.mu.Lock()
		if len(x.held) == 0 && len(x.waiting) == 0 {
			x.running = false
			x.mu.Unlock()
			return
		}
		var consumer chan<- raft.RPC
		var rpc raft.RPC
		if len(x.waiting) > 0 && len(x.held) < maxConsumer {
			consumer = x.g.trans.consumer
			rpc = raft.RPC{Command: x.waiting[0].cmd, RespChan: x.answers}
		}
		x.mu.Unlock()
		select {
		case consumer <- rpc:
			x.mu.Lock()
			x.held = append(x.held, x.waiting[0])
			x.waiting = x.waiting[1:]
			x.mu.Unlock()
		case a := <-x.answers:
			x.mu.Lock()
			q := x.held[0]
			x.held = x.held[1:]
			x.mu.Unlock()
			x.send(q, a)
		case <-x.g.done:
			x.abandon()
			return
		}
	}
}

// abandon fails all requests, since the group has left this node.
func (x *inbox) abandon() {
	x.mu.Lock()
	left := append(x.held, x.waiting...)
	x.held, x.waiting, x.running = nil, nil, false
	x.mu.Unlock()
	for _, q := range left {
		x.in.bytes.Add(-int64(q.size))
		_ = x.in.out.put(frameFailed, x.g.id, q.id, true, func(b []byte) []byte {
			return append(b, errNoReplica.Error()...)
		})
	}
}

// send answers one request. It may wait for the connection, since it does not run on the reading goroutine.
func (x *inbox) send(q request, a raft.RPCResponse) {
	unanswered := x.in.bytes.Add(-int64(q.size))
	if a.Error != nil || a.Response == nil {
		text := "no answer"
		if a.Error != nil {
			text = a.Error.Error()
		}
		_ = x.in.out.put(frameFailed, x.g.id, q.id, true, func(b []byte) []byte {
			return append(b, text...)
		})
		return
	}
	fill := func(b []byte) []byte { return appendAnswer(b, a.Response) }
	if c, ok := q.cmd.(*raft.AppendEntriesRequest); ok && len(c.Entries) > 0 && unanswered == 0 {
		x.in.out.write(frameDone, x.g.id, q.id, fill) // no other answer could share the write
		return
	}
	_ = x.in.out.put(frameDone, x.g.id, q.id, true, fill)
	x.g.noteVote(q.cmd, a.Response)
}
