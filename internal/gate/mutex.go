package gate

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Mutex is a first-come, first-served reader/writer lock that may be held across network requests. Unlike with
// sync.RWMutex, testing/synctest counts its waiters as durably blocked, so that a test's clock can advance.
type Mutex struct {
	once  sync.Once
	turns semaphore.Weighted
}

// exclusive is the weight of a writer, which exceeds any number of readers.
const exclusive = 1 << 40

func (m *Mutex) sem() *semaphore.Weighted {
	m.once.Do(func() { m.turns = *semaphore.NewWeighted(exclusive) })
	return &m.turns
}

// Lock is as in sync.RWMutex.
func (m *Mutex) Lock() { _ = m.sem().Acquire(context.Background(), exclusive) }

// RLock is as in sync.RWMutex.
func (m *Mutex) RLock() { _ = m.sem().Acquire(context.Background(), 1) }

// TryLock is as in sync.RWMutex.
func (m *Mutex) TryLock() bool { return m.sem().TryAcquire(exclusive) }

// Unlock is as in sync.RWMutex.
func (m *Mutex) Unlock() { m.turns.Release(exclusive) }

// RUnlock is as in sync.RWMutex.
func (m *Mutex) RUnlock() { m.turns.Release(1) }
