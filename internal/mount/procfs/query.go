package procfs

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// QueryTick is how often Query checks whether its query is blocked. Most queries take microseconds.
const QueryTick = 20 * time.Millisecond

// Query runs a function that reads /proc/PID/maps, stat or fd of another process. ok is false if the function has been
// blocked in the kernel for about timeout.
//
// Reading these files takes locks of the process. It holds them during mmap(2) and execve(2) while it waits for the
// mount to answer a FLUSH or to write back a mapping, which in turn may wait for the request that runs the query. Query
// breaks this deadlock by abandoning the function. Its goroutine exits once that request has been answered.
func Query[T any](timeout time.Duration, query func() T) (result T, ok bool) {
	done, thread := make(chan T, 1), make(chan int, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		done <- query()
	}()
	tick := time.NewTicker(QueryTick)
	defer tick.Stop()
	tid, blocked := 0, time.Duration(0)
	for {
		select {
		case result = <-done:
			return result, true
		case tid = <-thread:
		case <-tick.C:
			if !blockedInKernel(tid) {
				blocked = 0
			} else if blocked += QueryTick; blocked >= timeout {
				return result, false
			}
		}
	}
}

// blockedInKernel reports whether a thread of this process is in uninterruptible sleep, such as on a kernel lock. A
// thread that only waits for a CPU is not.
func blockedInKernel(tid int) bool {
	text, err := os.ReadFile("/proc/self/task/" + strconv.Itoa(tid) + "/stat")
	if err != nil {
		return false
	}
	_, rest, ok := bytes.Cut(text, []byte(") "))
	return ok && len(rest) > 0 && rest[0] == 'D'
}
