package raftgroup

import (
	"errors"
	"net"
	"runtime"
	"sync"

	"eggsfs/eggs"
)

var (
	errQueueFull = errors.New("too many bytes wait for this connection")
	errLinkLost  = errors.New("connection lost")
)

// outbox collects frames for one connection. Frames that come during a write leave together with the next
// one. It holds at most about maxOut bytes.
type outbox struct {
	conn  net.Conn
	stats *counters

	mu      sync.Mutex
	notFull sync.Cond // signalled when buf was taken, and at the end
	buf     []byte
	spare   []byte // the buffer of the last write
	writing bool   // a goroutine is in conn.Write, and will wake run if buf is not empty afterwards
	writes  uint64 // counts the writes that have begun
	closed  bool

	wake chan struct{} // holds one: there is something in buf, or the end
}

func newOutbox(conn net.Conn, stats *counters) *outbox {
	o := &outbox{conn: conn, stats: stats, wake: make(chan struct{}, 1)}
	o.notFull.L = &o.mu
	return o
}

// put adds a frame. When the queue is full it waits, or fails with errQueueFull if wait is false: goroutines
// that read connections must not wait.
func (o *outbox) put(
	kind byte, group eggs.GroupID, id uint64, wait bool, fill func([]byte) []byte,
) error {
	first, err := o.add(kind, group, id, wait, fill)
	if first {
		o.wakeWriter()
	}
	return err
}

// write is put for a caller that may wait for the network. On an idle connection it writes the frame itself.
func (o *outbox) write(kind byte, group eggs.GroupID, id uint64, fill func([]byte) []byte) {
	if first, _ := o.add(kind, group, id, true, fill); first {
		o.flush()
	}
}

// add is put without the wake-up. If first is true, the caller has to see to it that the frame is written.
func (o *outbox) add(
	kind byte, group eggs.GroupID, id uint64, wait bool, fill func([]byte) []byte,
) (first bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for !o.closed && len(o.buf) > maxOut {
		if !wait {
			return false, errQueueFull
		}
		o.notFull.Wait()
	}
	if o.closed {
		return false, errLinkLost
	}
	first = len(o.buf) == 0 && !o.writing
	o.buf = appendFrame(o.buf, kind, group, id, fill)
	o.stats.framesOut.Add(1)
	return first, nil
}

func (o *outbox) wakeWriter() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// awaitWrite waits until the write of the queued frames begins. It never waits for the network: if an earlier write is
// still in progress, it returns at once.
func (o *outbox) awaitWrite() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writing || len(o.buf) == 0 {
		return
	}
	for before := o.writes; o.writes == before && !o.closed; {
		o.notFull.Wait()
	}
}

// run writes until close or a failed write, which closes.
func (o *outbox) run() {
	for range o.wake {
		// A commit of the log wakes many groups at one time. Those that are ready to run can add their frames first.
		runtime.Gosched()
		if !o.flush() {
			return
		}
	}
}

// flush writes the frames that wait, unless a write is in progress. It returns false if the outbox is closed.
func (o *outbox) flush() bool {
	o.mu.Lock()
	if open := !o.closed; !open || o.writing || len(o.buf) == 0 {
		o.mu.Unlock()
		return open
	}
	b := o.buf
	o.buf, o.spare, o.writing = o.spare[:0], nil, true
	o.writes++
	o.notFull.Broadcast()
	o.mu.Unlock()
	if _, err := o.conn.Write(b); err != nil {
		o.close()
		return false
	}
	o.stats.writes.Add(1)
	o.stats.bytesOut.Add(uint64(len(b)))
	o.mu.Lock()
	defer o.mu.Unlock()
	if cap(b) <= maxOut/4 { // a burst must not keep memory forever
		o.spare = b
	}
	if o.writing = false; len(o.buf) > 0 {
		o.wakeWriter()
	}
	return true
}

// close closes the connection, and ends the wait for queue space.
func (o *outbox) close() {
	o.mu.Lock()
	first := !o.closed
	o.closed = true
	o.notFull.Broadcast()
	o.mu.Unlock()
	if first {
		_ = o.conn.Close()
		o.wakeWriter()
	}
}
