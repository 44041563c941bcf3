package snapshots

import (
	"context"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

// watcher notices the removal of snapshots that are in use. A poll takes one request, unless some snapshot of the
// cluster has been removed since the last one. Without a snapshot in use it does not poll.
type watcher struct {
	ctx       context.Context
	client    Client
	onRemoved func(ID)
	interval  time.Duration

	mu      sync.Mutex
	watches map[ID]*watch
	polling bool
}

// watch is the state of a snapshot in use.
type watch struct {
	used     time.Time
	open     int    // files
	removals uint64 // of the last poll that has found the snapshot
	removed  bool
}

func errRemoved(id ID) error {
	return &eggs.Error{Op: "fuse.read", Name: id.Name, Kind: eggs.Stale, Err: client.ErrSnapshotRemoved}
}

// use watches a snapshot, and counts that many open files unless it fails.
func (w *watcher) use(ctx context.Context, id ID, open int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watches[id] == nil {
		w.mu.Unlock()
		poll, err := w.client.PollSnapshot(ctx, id.Root, id.Name)
		w.mu.Lock()
		if err != nil {
			return err
		}
		if w.watches[id] == nil {
			w.watches[id] = &watch{}
		}
		if w.record(id, poll); !w.polling {
			w.polling = true
			go w.pollLoop()
		}
	}
	s := w.watches[id]
	if s.used = time.Now(); s.removed {
		return errRemoved(id)
	}
	s.open += open
	return nil
}

func (w *watcher) close(id ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.watches[id]
	s.open--
	s.used = time.Now()
}

// check asks the coordinator for a snapshot, and records the answer.
func (w *watcher) check(ctx context.Context, id ID) (client.SnapshotPoll, error) {
	poll, err := w.client.PollSnapshot(ctx, id.Root, id.Name)
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.record(id, poll)
	}
	return poll, err
}

// record notes what a poll says of a snapshot, if that is watched. mu is held.
func (w *watcher) record(id ID, poll client.SnapshotPoll) {
	switch s := w.watches[id]; {
	case s == nil || s.removed:
	case poll.Epoch == id.Epoch:
		s.removals = poll.Removals
	default:
		s.removed = true
		go w.onRemoved(id)
	}
}

func (w *watcher) pollLoop() {
	for {
		if !backoff.Sleep(w.ctx, w.interval) {
			return
		}
		due, more := w.due()
		if !more {
			return
		}
		w.poll(due)
	}
}

// poll asks for one of the snapshots, and then for those that were last found before the latest removal.
func (w *watcher) poll(due map[ID]uint64) {
	latest, asked := uint64(0), false
	for id, removals := range due {
		if asked && removals == latest {
			continue
		}
		poll, err := w.check(w.ctx, id)
		if err != nil {
			return // the next poll tries again
		}
		latest, asked = poll.Removals, true
	}
}

// due ends the watches of idle snapshots, and returns the watch.removals of those to poll. After false the loop ends.
func (w *watcher) due() (due map[ID]uint64, more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	due = map[ID]uint64{}
	for id, s := range w.watches {
		switch {
		case s.open == 0 && time.Since(s.used) > CacheTime+w.interval:
			delete(w.watches, id)
		case !s.removed:
			due[id] = s.removals
		}
	}
	w.polling = len(w.watches) > 0
	return due, w.polling
}
