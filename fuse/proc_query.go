package fuse

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// blockedTick is how often queryProc checks whether its query is blocked. Most queries take microseconds.
const blockedTick = 20 * time.Millisecond

// queryProc runs a query that reads /proc/PID/maps, stat or fd of another process. ok is false when the query has been
// blocked in the kernel for about patience.
//
// These files need locks of the process, which it holds during mmap(2) and execve(2) while it waits for the mount:
// for a FLUSH, or for the writeback of a mapping. That in turn may wait for the request that makes the query. So a
// blocked query is abandoned. Its goroutine ends when that request has been answered.
func queryProc[T any](patience time.Duration, query func() T) (result T, ok bool) {
	done, thread := make(chan T, 1), make(chan int, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		done <- query()
	}()
	tick := time.NewTicker(blockedTick)
	defer tick.Stop()
	tid, blocked := 0, time.Duration(0)
	for {
		select {
		case result = <-done:
			return result, true
		case tid = <-thread:
		case <-tick.C:
			if !waitsInKernel(tid) {
				blocked = 0
			} else if blocked += blockedTick; blocked >= patience {
				return result, false
			}
		}
	}
}

// waitsInKernel reports whether a thread of this process waits for a lock in the kernel. One that only has no processor
// does not.
func waitsInKernel(tid int) bool {
	text, err := os.ReadFile("/proc/self/task/" + strconv.Itoa(tid) + "/stat")
	if err != nil {
		return false
	}
	_, rest, ok := bytes.Cut(text, []byte(") "))
	return ok && len(rest) > 0 && rest[0] == 'D'
}
