package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// lifecycle has the goroutines and the open parts of a node, and ends them.
type lifecycle struct {
	started time.Time
	ctx     context.Context // ends when the node begins to close
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	closers []func()
	closing sync.Once
	failure failure
}

// failure is why a node must stop.
type failure struct {
	cause    chan error
	happened atomic.Bool // also after cause was received
}

// background runs f until the node closes.
func (l *lifecycle) background(f func(context.Context)) {
	l.wg.Go(func() { f(l.ctx) })
}

// onClose has Close call f, after it has closed what was opened later.
func (l *lifecycle) onClose(f func()) { l.closers = append(l.closers, f) }

// Failed gets the error because of which this node must stop, such as that it was removed from the cluster.
func (l *lifecycle) Failed() <-chan error { return l.failure.cause }

func (l *lifecycle) fail(err error) {
	l.failure.happened.Store(true)
	select {
	case l.failure.cause <- err:
	default: // one reason is enough
	}
}

// shutDown closes the parts in reverse order, waits for the goroutines, and then calls last. It does so only once.
func (l *lifecycle) shutDown(last func()) {
	l.closing.Do(func() {
		l.cancel()
		for _, closer := range slices.Backward(l.closers) {
			closer()
		}
		l.wg.Wait()
		last()
	})
}
