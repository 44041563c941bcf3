package plugin

import (
	"context"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Locks serializes the operations on each volume. The zero value is ready for use.
type Locks struct {
	mu   sync.Mutex
	held map[string]*holder
}

type holder struct {
	activity string
	released chan struct{}
}

// Lock waits until name is free. If ctx ends first, it fails with ABORTED and the activity of the holder. Any goroutine
// may call unlock.
func (l *Locks) Lock(ctx context.Context, name, activity string) (unlock func(), err error) {
	own := &holder{activity, make(chan struct{})}
	for {
		other := l.take(name, own)
		if other == nil {
			return func() { l.release(name, own) }, nil
		}
		select {
		case <-other.released:
		case <-ctx.Done():
			return nil, InProgress(other.activity)
		}
	}
}

// InProgress is the error of a call that has ended before an operation. The caller repeats the call.
func InProgress(activity string) error {
	return status.Errorf(codes.Aborted, "%s is still in progress", activity)
}

// take gives name to own, or returns its holder.
func (l *Locks) take(name string, own *holder) *holder {
	l.mu.Lock()
	defer l.mu.Unlock()
	if other := l.held[name]; other != nil {
		return other
	}
	if l.held == nil {
		l.held = map[string]*holder{}
	}
	l.held[name] = own
	return nil
}

func (l *Locks) release(name string, own *holder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.held, name)
	close(own.released)
}
