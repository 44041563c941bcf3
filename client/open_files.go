package client

import (
	"sync"
	"time"
)

// openFiles knows which writers are to be kept alive, and which readers hold memory.
type openFiles struct {
	mu      sync.Mutex
	writers map[*writer]struct{}
	readers map[*reader]struct{}
}

func (o *openFiles) addWriter(w *writer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writers == nil {
		o.writers = make(map[*writer]struct{})
	}
	o.writers[w] = struct{}{}
}

func (o *openFiles) removeWriter(w *writer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.writers, w)
}

func (o *openFiles) addReader(r *reader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.readers == nil {
		o.readers = make(map[*reader]struct{})
	}
	o.readers[r] = struct{}{}
}

func (o *openFiles) removeReader(r *reader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.readers, r)
}

// keepWriters has each open writer send something from time to time. Those that write need it, too: writing does not
// renew the reservation of their names.
func (o *openFiles) keepWriters(now time.Time) {
	for _, w := range o.dueWriters(now) {
		w.c.spawn(w.keepAlive)
	}
}

// dueWriters returns the writers that need a keep-alive, and notes that they get one.
func (o *openFiles) dueWriters(now time.Time) (due []*writer) {
	o.mu.Lock()
	all := make([]*writer, 0, len(o.writers))
	for w := range o.writers {
		all = append(all, w)
	}
	o.mu.Unlock()
	for _, w := range all {
		w.mu.Lock()
		if w.state == writing && now.Sub(w.keptAlive) > keepAliveAfter {
			w.keptAlive = now
			due = append(due, w)
		}
		w.mu.Unlock()
	}
	return due
}

// expireReaders frees the memory of readers that were last used before that time.
func (o *openFiles) expireReaders(before time.Time) {
	o.mu.Lock()
	all := make([]*reader, 0, len(o.readers))
	for r := range o.readers {
		all = append(all, r)
	}
	o.mu.Unlock()
	for _, r := range all {
		r.expire(before)
	}
}
