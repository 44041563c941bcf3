package bubble

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestPooledChannel: the runtime ends the process when a channel of one bubble is used anywhere else.
func TestPooledChannel(t *testing.T) {
	pool := sync.Pool{New: func() any { return make(chan int, 1) }}
	use := func(*testing.T) {
		c := pool.Get().(chan int)
		c <- 1
		<-c
		pool.Put(c)
	}
	Run(t, use)
	Run(t, use)
	use(t)
}

func blockForever() { <-make(chan int) }

// TestLeaked: a goroutine that never ends is found unless it is allowed, and one that waits for a timeout is no leak.
func TestLeaked(t *testing.T) {
	Run(t, func(t *testing.T) {
		go blockForever()
		synctest.Wait()
		if got := leaked(nil); len(got) != 1 || !strings.Contains(got[0], "blockForever") {
			t.Errorf("leaked: %q", got)
		}
		go time.Sleep(time.Minute)
	}, "bubble.blockForever")
}
