package blockd

import (
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	// queuedEvery is how often the sender of a waiting request is told that it is still queued.
	queuedEvery = time.Second
	// maxQueuedFrames ends them for a request whose own call is stuck on a disk that works otherwise. Its sender then
	// times out. All slots of a hard disk, each with the largest block, take less than these five minutes.
	maxQueuedFrames = 300
)

// queuedSender tells a peer that its request waits for a disk that is working. Only the node can know that, since the
// disk may be busy with other clients. Likewise it reports that a payload is still arriving, which a relay has
// acknowledged long before. It also fails a put whose disk has begun to hang.
type queuedSender struct {
	nc        net.Conn
	accepted  bool        // by the present request
	put       bool        // the present request has a payload
	receiving atomic.Bool // the request waits for the peer, not for the disk

	mu      sync.Mutex
	disk    *service // nil while it is stopped
	sent    int
	arrived uint64 // bytes of the connection that were reported
	refused bool   // it has answered the request, so the connection can't go on
	timer   *time.Timer
}

// Read reads from the connection.
func (q *queuedSender) Read(p []byte) (int, error) {
	q.receiving.Store(true)
	defer q.receiving.Store(false)
	return q.nc.Read(p)
}

// expect notes what a new request accepts.
func (q *queuedSender) expect(req *wire.BlockRequest) {
	q.accepted, q.put = req.AcceptsQueued, req.GetPut() != nil || req.GetPuts() != nil
}

func (q *queuedSender) start(disk *service) {
	if !q.accepted {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.disk, q.sent = disk, 0; q.timer == nil {
		q.timer = time.AfterFunc(queuedEvery, q.send)
	} else {
		q.timer.Reset(queuedEvery)
	}
}

// stop must be called before the first byte of the reply is written.
func (q *queuedSender) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.disk != nil {
		q.disk = nil
		q.timer.Stop()
	}
	if q.refused {
		q.nc.Close()
	}
}

func (q *queuedSender) send() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.disk == nil || q.sent == maxQueuedFrames {
		return
	}
	activity := q.disk.diskDir.Activity()
	switch _, hung := q.disk.hang.times(activity); {
	case hung > 0 && q.put: // on a full link its sender would need much longer to find out
		q.refused = true
		q.write(&wire.BlockReply{Error: wire.ErrorOf(q.disk.hangError(hung))})
		return
	case q.receiving.Load():
		q.reportArrival()
	case hung == 0 && activity.Silence <= queuedEvery:
		q.sent++
		q.write(&wire.BlockReply{Queued: true})
	}
	q.timer.Reset(queuedEvery)
}

// reportArrival sends a frame if bytes have arrived since the last one. It asks the kernel, which wakes the reader only
// after wakeBytes.
func (q *queuedSender) reportArrival() {
	if stats, _ := progress.StatsOf(q.nc); stats.Received > q.arrived {
		q.write(&wire.BlockReply{Queued: true, Bytes: uint32(min(stats.Received-q.arrived, math.MaxUint32))})
		q.arrived = stats.Received
	}
}

func (q *queuedSender) write(frame *wire.BlockReply) {
	q.nc.SetWriteDeadline(time.Now().Add(DefaultStall))
	if wire.WriteBlockFrame(q.nc, frame) != nil {
		q.nc.Close() // no reply may follow half a frame
	}
}
