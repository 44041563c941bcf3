package memcluster

import (
	"slices"

	"eggsfs/wire"
)

// fault is what happens to the next requests of one method.
type fault struct {
	method wire.Method
	left   int
	before error // the request is not done, and answered with this
	cut    bool  // the request is done, then the connection breaks
	hang   bool  // the request is done, and not answered
	over   <-chan struct{}
}

// Lose does the next n requests of a method, and answers them with Indeterminate.
func (w *World) Lose(m wire.Method, n int) { w.fault(&fault{method: m, left: n}) }

// Cut does the next n requests of a method, and breaks the connection instead of answering.
func (w *World) Cut(m wire.Method, n int) { w.fault(&fault{method: m, left: n, cut: true}) }

// Hang does the next n requests of a method, and does not answer.
func (w *World) Hang(m wire.Method, n int) { w.fault(&fault{method: m, left: n, hang: true}) }

// Refuse answers the next n requests of a method with err, without doing them.
func (w *World) Refuse(m wire.Method, n int, err error) {
	w.fault(&fault{method: m, left: n, before: err})
}

// AfterRequest has f called, concurrently, when a request is done and not yet answered. nil removes the function.
func (w *World) AfterRequest(f func(wire.Method)) {
	for _, n := range w.Nodes {
		n.after.Store(&f)
	}
}

func (w *World) fault(f *fault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f.over = w.calm
	w.faults = append(w.faults, f)
}

// Calm ends all faults of requests. Requests that hang are answered with Indeterminate.
func (w *World) Calm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.faults = nil
	close(w.calm)
	w.calm = make(chan struct{})
}

// take returns the fault of a request, or nil.
func (w *World) take(m wire.Method) *fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[m]++
	for i, f := range w.faults {
		if f.method != m {
			continue
		}
		if f.left--; f.left == 0 {
			w.faults = slices.Delete(w.faults, i, i+1)
		}
		return f
	}
	return nil
}

// Count returns how many requests of a method have arrived.
func (w *World) Count(m wire.Method) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts[m]
}
