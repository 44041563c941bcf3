// Package capacity lets a test run the caches of mounts and clients at their smallest size. An eviction may cost time,
// but must not change a result. State that correctness needs is no cache: it ends with its owner, or expires.
package capacity

import "sync/atomic"

var minimizers atomic.Int32

// Of returns the capacity of a cache, in entries or bytes: full, or 1 after Minimize.
func Of(full int) int {
	if minimizers.Load() > 0 {
		return 1
	}
	return full
}

// Minimize is for tests. It affects the whole process, so call it before a mount starts, and restore after its end.
func Minimize() (restore func()) {
	minimizers.Add(1)
	return func() { minimizers.Add(-1) }
}
