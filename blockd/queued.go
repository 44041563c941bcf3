package blockd

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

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
// disk may be busy with other clients.
type queuedSender struct {
	nc        net.Conn
	accepted  bool        // by the present request
	receiving atomic.Bool // the request waits for the peer, not for the disk

	mu    sync.Mutex
	disk  *service // nil while it is stopped
	sent  int
	timer *time.Timer
}

// Read reads from the connection.
func (q *queuedSender) Read(p []byte) (int, error) {
	q.receiving.Store(true)
	defer q.receiving.Store(false)
	return q.nc.Read(p)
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
}

func (q *queuedSender) send() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.disk == nil || q.sent == maxQueuedFrames {
		return
	}
	activity := q.disk.diskDir.Activity()
	if _, hung := q.disk.hang.times(activity); hung == 0 && activity.Silence <= queuedEvery && !q.receiving.Load() {
		q.nc.SetWriteDeadline(time.Now().Add(DefaultStall))
		if q.sent++; wire.WriteBlockFrame(q.nc, &wire.BlockReply{Queued: true}) != nil {
			q.nc.Close() // no reply may follow half a frame
			return
		}
	}
	q.timer.Reset(queuedEvery)
}
