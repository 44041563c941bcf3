package lru

import "time"

// Expiring is a map that keeps each entry for at least Keep, however many there are. It frees older ones a generation
// at a time, when it is used. The caller synchronizes all calls.
type Expiring[K comparable, V any] struct {
	Keep     time.Duration
	new, old map[K]V
	begun    time.Time // of new
}

func (e *Expiring[K, V]) rotate() {
	if time.Since(e.begun) >= e.Keep {
		e.new, e.old, e.begun = map[K]V{}, e.new, time.Now()
	}
}

// Put sets the value of a key.
func (e *Expiring[K, V]) Put(key K, value V) {
	e.rotate()
	e.new[key] = value
}

// Get returns the value of a key, which may be older than Keep.
func (e *Expiring[K, V]) Get(key K) (V, bool) {
	e.rotate()
	value, ok := e.new[key]
	if !ok {
		value, ok = e.old[key]
	}
	return value, ok
}

// Remove deletes a key.
func (e *Expiring[K, V]) Remove(key K) {
	delete(e.new, key)
	delete(e.old, key)
}
