package raftgroup

import (
	"bufio"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// link is one connection that we dialled.
type link struct {
	peer *peer
	out  *outbox

	relay relayStatus // what the peer last relayed; peer.mu guards it

	window  appendWindow
	echoed  atomic.Int64  // Host.now when the last answered ping was sent
	carried atomic.Uint64 // bytes that the peer's machine had acknowledged at the last ping

	mu    sync.Mutex
	calls map[uint64]*call
	next  uint64
	lost  bool
}

// call is a request that waits for its answer. done is called once. It must not block.
type call struct {
	deadline int64
	position uint64 // see appendWindow.position
	done     func(body []byte, err error)
}

// read takes answers until the connection ends.
func (l *link) read(r *bufio.Reader) error {
	p := l.peer
	for {
		f, err := readFrame(r, maxFrame)
		if err != nil {
			return err
		}
		p.markHeard(true)
		switch f.kind {
		case frameDone:
			l.finish(f.id, f.body, nil)
		case frameFailed:
			l.finish(f.id, nil, errors.New(string(f.body[:min(len(f.body), maxHello)])))
		case frameTable:
			if err := p.host.takeTable(p, f.body); err != nil {
				return err
			}
			p.markConnected(l)
		case frameRelay:
			if err := p.host.takeRelayed(l, f.body); err != nil {
				return err
			}
		default:
			return fmt.Errorf("%w: kind %d as an answer", errMalformed, f.kind)
		}
	}
}

// take removes a call. Only the goroutine that got it may end it.
func (l *link) take(id uint64) *call {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.calls[id]
	delete(l.calls, id)
	return c
}

func (l *link) finish(id uint64, body []byte, err error) {
	if c := l.take(id); c != nil {
		l.window.answered(c.position)
		c.done(body, err)
	}
}

// register records a call that is about to be sent, and returns its id.
func (l *link) register(ttl time.Duration, done func([]byte, error)) (uint64, error) {
	c := &call{deadline: l.peer.host.now() + int64(ttl), position: l.window.position(), done: done}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost {
		return 0, errLinkLost
	}
	l.next++
	l.calls[l.next] = c
	return l.next, nil
}

// call sends a request. done is called if and only if the error is nil. wait says whether to wait for queue space in
// the queue.
func (l *link) call(
	kind byte, group eggs.GroupID, ttl time.Duration, wait bool,
	fill func([]byte) []byte, done func([]byte, error),
) error {
	id, err := l.register(ttl, done)
	if err != nil {
		return err
	}
	if err := l.out.put(kind, group, id, wait, fill); err != nil {
		if l.take(id) != nil {
			return err
		}
	}
	return nil
}

// expire fails the calls that are past their deadline. While the peer is in contact, time in the connection's queue
// does not count: a call is late once a ping that was sent after its deadline has been answered.
func (l *link) expire(now int64) {
	if l.peer.contact() {
		now = l.echoed.Load()
	}
	var late []*call
	l.mu.Lock()
	for id, c := range l.calls {
		if c.deadline < now {
			late = append(late, c)
			delete(l.calls, id)
		}
	}
	l.mu.Unlock()
	for _, c := range late {
		c.done(nil, errNoAnswer)
	}
}

// reply is how a call ended.
type reply struct {
	body []byte
	err  error
}
