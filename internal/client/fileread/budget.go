package fileread

import "sync"

// Limits of the memory for read-ahead.
const (
	readAheadBudget = 96 << 20 // bytes of all readers of one client, without Config.ExtraMemory
	// userFactor is how many times the free bytes one user may hold. A single user thus leaves an eighth to the next
	// one, and busy users converge on equal parts.
	userFactor = 7
)

// budget divides the memory for read-ahead among users. Nobody waits for it: a read without it goes to the disks.
type budget struct {
	size int64

	mu     sync.Mutex
	held   int64
	byUser map[any]int64
}

// take reserves bytes for a user, if at least reserve bytes then stay free.
func (b *budget) take(user any, bytes, reserve int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	free := b.size - b.held - bytes
	if free < reserve || b.byUser[user]+bytes > userFactor*free {
		return false
	}
	if b.byUser == nil {
		b.byUser = map[any]int64{}
	}
	b.held += bytes
	b.byUser[user] += bytes
	return true
}

// release undoes take.
func (b *budget) release(user any, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held -= bytes
	b.byUser[user] -= bytes
	if b.byUser[user] == 0 {
		delete(b.byUser, user)
	}
}

func (b *budget) free() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size - b.held
}

// mayPrefetch reports whether a user may fetch files that are not open yet. Half of the budget is kept for open files.
func (b *budget) mayPrefetch(user any) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byUser[user] <= b.size-b.held
}
