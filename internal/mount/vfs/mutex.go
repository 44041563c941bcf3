package vfs

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// ioMutex is a first-come, first-served reader/writer lock that may be held across network requests. Unlike with
// sync.RWMutex, testing/synctest counts its waiters as durably blocked, so that a test's clock can advance.
type ioMutex struct {
	once  sync.Once
	turns semaphore.Weighted
}

// exclusive is the weight of a writer, which exceeds any number of readers.
const exclusive = 1 << 40

func (m *ioMutex) sem() *semaphore.Weighted {
	m.once.Do(func() { m.turns = *semaphore.NewWeighted(exclusive) })
	return &m.turns
}

func (m *ioMutex) Lock()         { _ = m.sem().Acquire(context.Background(), exclusive) }
func (m *ioMutex) RLock()        { _ = m.sem().Acquire(context.Background(), 1) }
func (m *ioMutex) TryLock() bool { return m.sem().TryAcquire(exclusive) }
func (m *ioMutex) Unlock()       { m.turns.Release(exclusive) }
func (m *ioMutex) RUnlock()      { m.turns.Release(1) }
