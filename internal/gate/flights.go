package gate

import (
	"context"
	"sync"
)

// Flights lets callers wait for an operation in flight, instead of repeating it. Unlike singleflight it shares no
// result: a caller that has waited looks for the operation's effect itself. So it gets no stale answer, and neither the
// error nor the rights of another caller. The zero value is ready.
type Flights[K comparable] struct {
	mu   sync.Mutex
	ends map[K]chan struct{}
}

// BeginOrWait begins the operation with a key, and returns the function that ends it. If one is in flight already, it
// returns nil when that has ended or ctx is done.
func (f *Flights[K]) BeginOrWait(ctx context.Context, key K) (end func()) {
	ended, isFirst := f.join(key)
	if isFirst {
		return func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			delete(f.ends, key)
			close(ended)
		}
	}
	select {
	case <-ended:
	case <-ctx.Done():
	}
	return nil
}

func (f *Flights[K]) join(key K) (ended chan struct{}, isFirst bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ended = f.ends[key]; ended != nil {
		return ended, false
	}
	if f.ends == nil {
		f.ends = map[K]chan struct{}{}
	}
	f.ends[key] = make(chan struct{})
	return f.ends[key], true
}
