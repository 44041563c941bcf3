package vfs

import "time"

// expiring is a map that keeps each entry for at least keep, however many there are. It frees older ones a generation
// at a time, when it is used. The caller synchronizes all calls.
type expiring[K comparable, V any] struct {
	keep     time.Duration
	new, old map[K]V
	begun    time.Time // of new
}

func (e *expiring[K, V]) rotate() {
	if time.Since(e.begun) >= e.keep {
		e.new, e.old, e.begun = map[K]V{}, e.new, time.Now()
	}
}

func (e *expiring[K, V]) put(key K, value V) {
	e.rotate()
	e.new[key] = value
}

func (e *expiring[K, V]) get(key K) (V, bool) {
	e.rotate()
	value, ok := e.new[key]
	if !ok {
		value, ok = e.old[key]
	}
	return value, ok
}

func (e *expiring[K, V]) remove(key K) {
	delete(e.new, key)
	delete(e.old, key)
}
