package progress

import (
	"sync"
	"time"
)

// repeat calls f after each interval, until it returns false or stop is called. No call follows the return of stop. It
// starts no goroutine, since most work ends within the first interval.
func repeat(interval time.Duration, f func() bool) (stop func()) {
	var r struct {
		sync.Mutex
		timer   *time.Timer
		stopped bool
	}
	r.Lock()
	defer r.Unlock()
	r.timer = time.AfterFunc(interval, func() {
		r.Lock()
		defer r.Unlock()
		if !r.stopped && f() {
			r.timer.Reset(interval)
		}
	})
	return func() {
		r.Lock()
		defer r.Unlock()
		r.stopped = true
		r.timer.Stop()
	}
}
