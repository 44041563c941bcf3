package gate

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Readers share the lock, a writer has it alone, and all get it in order of arrival while a fake clock advances.
func TestIOMutex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var wg sync.WaitGroup
		start, got := time.Now(), make([]time.Duration, 6)
		for i, kind := range "RRWRWW" {
			lock, unlock := m.RLock, m.RUnlock
			if kind == 'W' {
				lock, unlock = m.Lock, m.Unlock
			}
			wg.Go(func() {
				lock()
				defer unlock()
				got[i] = time.Since(start)
				time.Sleep(time.Nanosecond)
			})
			synctest.Wait()
		}
		wg.Wait()
		if want := []time.Duration{0, 0, 1, 2, 3, 4}; !slices.Equal(got, want) {
			t.Errorf("acquired at %v, want %v", got, want)
		}
	})
}
