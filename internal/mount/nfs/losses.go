package nfs

import (
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
)

const (
	// resendTime covers the COMMITs that nfsd answers between a failed one and the change of its write verifier.
	resendTime = time.Second
	// maxTracked is how many files Losses remembers, in about 8 MB. Forgetting one may cause a needless resend.
	maxTracked = 1 << 16
)

// Losses knows which files may have lost writes that the server has accepted under its current write verifier.
//
// Only such a file's COMMIT starts a resend, because a resend does harm: Linux's client sets a file's time before it
// writes again, so cp -p loses that time.
type Losses struct {
	mu          sync.Mutex
	lost        lru.Cache[eggs.InodeID, bool] // by node
	othersLost  bool                          // the value for nodes that are not in lost
	resendUntil time.Time
}

// NewLosses suspects all existing files, since an earlier daemon may have died with accepted writes.
func NewLosses() *Losses {
	return &Losses{lost: lru.New[eggs.InodeID, bool](capacity.Of(maxTracked)), othersLost: true}
}

// Add records that a file has lost writes. A removed file counts too: an undelete makes its handle valid again.
func (l *Losses) Add(node eggs.InodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	evicted := l.lost.Add(node, true)
	l.othersLost = l.othersLost || evicted
}

// Emptied records that a file was created or truncated to 0 bytes, so that no earlier write matters. It must precede
// the file's next write.
func (l *Losses) Emptied(node eggs.InodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.othersLost {
		l.lost.Add(node, false)
	} else {
		l.lost.Remove(node)
	}
}

// MustResend reports whether a file's fsync has to fail. If byServer is set, the failure changes the write verifier,
// which announces the losses of all files.
func (l *Losses) MustResend(node eggs.InodeID, byServer bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	lost, tracked := l.lost.Get(node)
	if !tracked {
		lost = l.othersLost
	}
	if lost && byServer {
		l.lost.Purge()
		l.othersLost = false
		l.resendUntil = time.Now().Add(resendTime)
	}
	return lost || time.Now().Before(l.resendUntil)
}
