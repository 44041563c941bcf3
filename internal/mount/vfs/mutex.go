package vfs

import "sync"

// ioMutex is a first-come, first-served reader/writer lock that may be held across network requests. Unlike with
// sync.RWMutex, testing/synctest counts its waiters as durably blocked, so that a test's clock can advance.
type ioMutex struct {
	mu            sync.Mutex
	changed       sync.Cond
	next, serving uint64 // tickets
	readers       int
}

// acquire waits for the caller's turn. A writer keeps the turn until Unlock; a reader passes it on at once.
func (m *ioMutex) acquire(write bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changed.L == nil {
		m.changed.L = &m.mu
	}
	ticket := m.next
	m.next++
	for m.serving != ticket || write && m.readers > 0 {
		m.changed.Wait()
	}
	if !write {
		m.readers++
		m.serving++
		m.changed.Broadcast()
	}
}

func (m *ioMutex) Lock()  { m.acquire(true) }
func (m *ioMutex) RLock() { m.acquire(false) }

// TryLock is Lock unless that would wait.
func (m *ioMutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	free := m.serving == m.next && m.readers == 0
	if free {
		m.next++
	}
	return free
}

func (m *ioMutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.serving++
	m.changed.Broadcast()
}

func (m *ioMutex) RUnlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.readers--; m.readers == 0 {
		m.changed.Broadcast()
	}
}
