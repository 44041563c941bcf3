package blockd

import (
	"sync"
	"time"
)

// maxGather bounds how long a batch waits for puts that are still being received. It is about three commits of an
// idle hard disk.
const maxGather = 100 * time.Millisecond

// groupCommit commits the block files of a hard disk in batches. A commit moves the head to the file system's log
// twice, however many files it has. Each of its syncs also flushes what other puts have written so far, which would
// move the head back and forth, so their writes wait until the commit has ended.
//
// The zero value is ready for use.
type groupCommit struct {
	mu        sync.Mutex
	receiving int           // puts between begin and commit or abort
	open      *fileBatch    // takes further files; may be nil
	running   *fileBatch    // is being committed; may be nil
	last      time.Duration // of the last commit
}

// fileBatch is the files of one commit.
type fileBatch struct {
	files    []*receivedFile
	complete chan struct{} // gets a value when no put is being received
	done     chan struct{} // closed after the commit
}

// begin announces a put. Either commit or abort must follow.
func (g *groupCommit) begin() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.receiving++
}

// abort withdraws a put that has failed.
func (g *groupCommit) abort() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.endReceiving()
}

// endReceiving is called with mu held.
func (g *groupCommit) endReceiving() {
	g.receiving--
	if g.receiving == 0 && g.open != nil {
		select {
		case g.open.complete <- struct{}{}:
		default:
		}
	}
}

// yield waits for the commit that is running, if there is one.
func (g *groupCommit) yield() {
	g.mu.Lock()
	b := g.running
	g.mu.Unlock()
	if b != nil {
		<-b.done
	}
}

// commit adds a file to the next batch, and returns when the first put of that batch has run commitAll.
func (g *groupCommit) commit(f *receivedFile, commitAll func(...*receivedFile)) {
	g.mu.Lock()
	first := g.open == nil
	if first {
		g.open = &fileBatch{complete: make(chan struct{}, 1), done: make(chan struct{})}
	}
	b := g.open
	b.files = append(b.files, f)
	g.endReceiving()
	g.mu.Unlock()
	if !first {
		<-b.done
		return
	}
	g.yield()
	g.gather(b)
	began := time.Now()
	commitAll(b.files...)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running = nil
	g.last = time.Since(began)
	close(b.done)
}

// gather waits for the puts that are being received, and then closes the batch. It waits no longer than the commit
// that this would save, so a slow sender cannot hold up the others.
func (g *groupCommit) gather(b *fileBatch) {
	g.mu.Lock()
	defer g.mu.Unlock()
	timer := time.NewTimer(min(g.last, maxGather))
	defer timer.Stop()
	for expired := false; g.receiving > 0 && !expired; {
		g.mu.Unlock()
		select {
		case <-b.complete:
		case <-timer.C:
			expired = true
		}
		g.mu.Lock()
	}
	g.open, g.running = nil, b
}
