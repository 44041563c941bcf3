package raftlog

import (
	"encoding/binary"
	"errors"
	"runtime"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// writeRequest is what one caller waits for.
type writeRequest struct {
	group      *Group
	recs       []raft.Log  // with their tags
	entries    []*raft.Log // the entries in recs, if they are entries
	truncation *truncation // a truncation, which shares no commit
	done       chan error
}

func (w *writeRequest) size() int {
	n := 0
	for i := range w.recs {
		n += recordSize(&w.recs[i])
	}
	return n
}

// submit queues a write and waits until it is durable. After an error nothing was written, unless its Kind is
// Indeterminate: the file failed and was closed.
//
// At most one goroutine at a time writes to the journal: the committer. A caller that finds none takes that role for
// one commit, which saves two hand-offs between threads. If more writes wait by then, a goroutine takes over.
func (l *Log) submit(w *writeRequest) error {
	w.done = make(chan error, 1)
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return l.closedError(eggs.Unavailable)
	}
	l.queue = append(l.queue, w)
	first := !l.committing && !l.halted
	if first {
		l.committing = true
	}
	l.mu.Unlock()
	if first && l.commitNext() {
		go l.commitRest()
	}
	return <-w.done
}

var errClosed = errors.New("the log is closed")

func (l *Log) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

func (l *Log) closedError(kind eggs.Kind) error {
	e := &eggs.Error{Op: "raftlog.Log", Name: l.path, Kind: kind, Err: errClosed}
	if err := l.broken.Load(); err != nil {
		e.Err = *err
	}
	return e
}

// take returns the writes of the next commit.
func (l *Log) take() []*writeRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, size := 0, 0
	for n < len(l.queue) && (n == 0 || size < batchBytes) {
		if l.queue[n].truncation != nil {
			if n == 0 {
				n = 1
			}
			break
		}
		size += l.queue[n].size()
		n++
	}
	batch := l.queue[:n:n]
	l.queue = l.queue[n:]
	if len(l.queue) == 0 {
		l.queue = nil
	}
	return batch
}

// commitNext commits the writes that wait, whichever groups they are of. It returns true if more wait by then.
// Otherwise the caller is no longer the committer.
func (l *Log) commitNext() (more bool) {
	runtime.Gosched() // lets groups that are about to append share this commit
	batch := l.take()
	l.latency.begin()
	err := l.perform(batch)
	l.latency.end()
	if err == nil {
		for _, w := range batch {
			w.done <- nil
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil { // it is unknown what was written, so every answer could be wrong: all callers wait until Close
		l.queue, l.halted = append(batch, l.queue...), true
	}
	return l.keepCommitting()
}

// keepCommitting reports whether writes wait. Otherwise the caller is no longer the committer. mu is held.
func (l *Log) keepCommitting() bool {
	if l.committing = len(l.queue) > 0 && !l.halted; !l.committing {
		l.idle.Broadcast()
	}
	return l.committing
}

// commitRest is the committer until no write waits.
func (l *Log) commitRest() {
	for l.commitNext() {
	}
}

// stopCommits refuses further writes, waits for the committer, and fails the writes that a failed commit left waiting.
// It returns false if the log was closed before.
func (l *Log) stopCommits() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.closed = true
	for l.committing {
		l.idle.Wait()
	}
	for _, w := range l.queue {
		w.done <- l.closedError(eggs.Indeterminate)
	}
	l.queue = nil
	return true
}

func (l *Log) perform(batch []*writeRequest) error {
	if c := batch[0].truncation; c != nil {
		return l.truncateNow(c)
	}
	return l.commit(batch)
}

// commit writes a batch, and then updates the positions of its records.
func (l *Log) commit(batch []*writeRequest) error {
	n := 0
	for _, w := range batch {
		n += len(w.recs)
	}
	recs := make([]*raft.Log, 0, n)
	size := 0
	for _, w := range batch {
		for i := range w.recs {
			if s := recordSize(&w.recs[i]); size+s > batchBytes && len(recs) > 0 {
				if err := l.write(recs, l.first); err != nil {
					return err
				}
				recs, size = nil, 0
			}
			recs = append(recs, &w.recs[i])
			size += recordSize(&w.recs[i])
		}
	}
	if err := l.write(recs, l.first); err != nil {
		return err
	}
	for _, w := range batch {
		w.group.mu.Lock()
		for i := range w.recs {
			m := l.info(&w.recs[i])
			w.group.replay(&m, w.recs[i].Index)
			if w.entries != nil {
				w.group.remember(w.entries[i])
			}
		}
		w.group.mu.Unlock()
		for _, e := range w.entries {
			l.recent.add(w.group, e)
		}
	}
	return nil
}

// info returns what memory keeps of a record that was just written.
func (l *Log) info(r *raft.Log) recordInfo {
	m := recordInfo{
		kind:  recordKind(r.Extensions[0]),
		index: binary.BigEndian.Uint64(r.Extensions[3:]),
		state: reachesState(r.Type),
		data:  r.Data,
	}
	l.sizes.add(r.Index, recordSize(r))
	l.bytes.Store(l.sizes.total)
	return m
}

// write commits records to the journal in one frame. The frame also says that records count from first on. A
// commit that fails ends the process. It may still reach the disk, so its callers must never get an answer. A
// commit has no timeout; see Latency.
func (l *Log) write(recs []*raft.Log, first uint64) error {
	if err := l.waitForSpace(); err != nil {
		return err
	}
	f := &journalFrame{first: l.next, floor: first, recs: recs}
	for i, r := range recs {
		sealRecord(r, l.next+uint64(i))
	}
	start := time.Now()
	err := l.hooked(l.options.Commit, func() error { return l.journal.append(f) })
	if err != nil {
		return l.fail("raftlog.Log.commit", err)
	}
	l.latency.synced()
	took := int64(time.Since(start))
	l.counts.busy.Add(took)
	l.counts.slowest.Store(max(l.counts.slowest.Load(), took)) // the committer alone writes it
	l.next = f.next()
	l.pending.add(f)
	if l.moverHasWork() {
		l.wakeMover()
	}
	l.counts.commits.Add(1)
	l.counts.records.Add(uint64(len(recs)))
	return nil
}

// hooked runs f, which syncs a file. Tests may replace how f runs, by hook.
func (l *Log) hooked(hook func(func() error) error, f func() error) error {
	if hook != nil {
		return hook(func() error { return l.guard(f) })
	}
	return l.guard(f)
}
