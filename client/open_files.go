package client

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// openFiles tracks the writers to keep alive.
type openFiles struct {
	mu      sync.Mutex
	writers map[*writer]struct{}
}

func (o *openFiles) addWriter(w *writer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.writers[w] = struct{}{}
}

func (o *openFiles) removeWriter(w *writer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.writers, w)
}

// keepWriters starts the keep-alives that are due. Active writers need them too, since they may only fill a buffer.
func (o *openFiles) keepWriters(now time.Time) {
	for _, w := range o.dueWriters(now) {
		w.c.spawn(w.keepAlive)
	}
}

// dueWriters returns the writers that need a keep-alive, and records the time.
func (o *openFiles) dueWriters(now time.Time) (due []*writer) {
	o.mu.Lock()
	all := slices.Collect(maps.Keys(o.writers))
	o.mu.Unlock()
	for _, w := range all {
		w.mu.Lock()
		if !w.ended && now.Sub(w.keptAlive) > keepAliveAfter {
			w.keptAlive = now
			due = append(due, w)
		}
		w.mu.Unlock()
	}
	return due
}
