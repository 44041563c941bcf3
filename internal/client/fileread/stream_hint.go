package fileread

import "eggsfs/internal/client/blockio"

// earlyRun is the bytes from the start of a file after which a run is expected to read on, unless the last such file
// was not read to its end. Each cell that is fetched before costs a hard disk a seek. A program that reads 1 MiB
// stays below it, with the kernel's read-ahead.
const earlyRun = 3 << 20

// readsOn reports whether the nodes should read ahead for a run. Unlike a batch, that takes no memory here, and does
// not depend on the run's rate: a stream that overloaded disks slow down needs it most. mu is held.
func (a *readAhead) readsOn(r *run) bool {
	switch {
	case r.announced:
		return true
	case r.start > 0:
		return r.length() >= maxBatch
	case a.r.c.stopsEarly.Load():
		return r.length() >= batchRun
	}
	return r.length() >= earlyRun
}

// covers reports whether the reader may read to the end of a span, which Expect can rule out.
func (a *readAhead) covers(s *blockio.Span) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return s.End() <= a.r.size
}
