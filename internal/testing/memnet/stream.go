package memnet

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// maxInflight is how many bytes may be in flight in one direction before the writer waits. It is about the size of two
// socket buffers.
const maxInflight = 1 << 20

// segment is what one write sent. A segment without data ends the stream with err.
type segment struct {
	due  time.Time // when it arrives, unless the path is cut
	data []byte
	err  error
}

// stream is one direction of a connection. Everybody waits on its condition, so that fake time passes meanwhile.
type stream struct {
	net      *Network
	from, to string // hosts

	mu          sync.Mutex
	cond        *sync.Cond
	rng         *rand.Rand
	unsent      []segment // waiting for a link with a limited rate
	onLink      bool      // the last segment is still passing such a link
	consumed    uint64    // bytes that were read
	reported    uint64    // the last result of arrived
	inflight    []segment // sent and not yet read, oldest first
	bytes       int       // in unsent and inflight
	last        time.Time
	writeClosed bool // by the writer
	readClosed  bool // by the reader
	readBy      time.Time
	sendBy      time.Time
}

func newStream(n *Network, name, from, to string) *stream {
	s := &stream{net: n, from: from, to: to, rng: n.generator(name)}
	s.cond = sync.NewCond(&s.mu)
	return s
}

// delay returns how long the next segment takes. mu is held.
func (s *stream) delay() time.Duration { return s.net.delay(s.rng, s.from, s.to) }

// wake wakes all waiters.
func (s *stream) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cond.Broadcast()
}

// wait waits for a change, at most until the earlier of two times; a zero time is none. mu is held.
func (s *stream) wait(a, b time.Time) {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		a = b
	}
	if !a.IsZero() {
		t := time.AfterFunc(time.Until(a), s.wake)
		defer t.Stop()
	}
	s.cond.Wait()
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

func (s *stream) read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if s.readClosed {
			return 0, net.ErrClosed
		}
		if passed(s.readBy) {
			return 0, os.ErrDeadlineExceeded
		}
		var due time.Time
		if len(s.inflight) > 0 && !s.net.cut(s.from, s.to) {
			p := &s.inflight[0]
			if due = p.due; passed(due) {
				if p.data == nil {
					return 0, p.err
				}
				n := copy(b, p.data)
				if p.data = p.data[n:]; len(p.data) == 0 {
					s.inflight = s.inflight[1:]
				}
				s.bytes -= n
				s.consumed += uint64(n)
				s.cond.Broadcast()
				return n, nil
			}
		}
		s.wait(due, s.readBy)
	}
}

func (s *stream) write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.writeClosed:
			return 0, net.ErrClosed
		case s.readClosed && !s.net.cut(s.from, s.to):
			return 0, os.NewSyscallError("write", syscall.EPIPE)
		case passed(s.sendBy):
			return 0, os.ErrDeadlineExceeded
		case s.bytes < maxInflight:
			s.send(segment{data: append([]byte(nil), b...)})
			s.bytes += len(b)
			s.net.count(s.from, s.to, false, len(b))
			return len(b), nil
		}
		s.wait(s.sendBy, time.Time{})
	}
}

// send adds a segment, which arrives after all earlier ones. mu is held.
func (s *stream) send(p segment) {
	s.unsent = append(s.unsent, p)
	s.transmit()
}

// closeWrite closes the writer's end. What was sent still arrives, unless reset is set.
func (s *stream) closeWrite(reset bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeClosed {
		return
	}
	s.writeClosed = true
	err := io.EOF
	if reset {
		s.unsent, s.inflight, s.bytes = nil, nil, 0
		err = os.NewSyscallError("read", syscall.ECONNRESET)
	}
	s.send(segment{err: err})
}

// closeRead closes the reader's end.
func (s *stream) closeRead() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readClosed, s.unsent, s.inflight, s.bytes = true, nil, nil, 0
	s.cond.Broadcast()
}
