package procfs

import (
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// decodeCall returns the number and the first four arguments of a call, given the fields of /proc/PID/syscall. It
// reports false, and returns zeros, if the thread is in no call or cannot be inspected.
func decodeCall(fields []string) (call [5]uint64, ok bool) {
	if len(fields) < len(call) {
		return call, false
	}
	for i := range call {
		call[i], _ = strconv.ParseUint(fields[i], 0, 64)
	}
	return call, true
}

// readMemory returns up to n bytes of a thread's memory.
func readMemory(thread uint32, address uint64, n int) []byte {
	content, _ := Query(mapsTimeout, func() []byte {
		memory, err := unix.Open(procPath(thread, "/mem"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return nil
		}
		defer unix.Close(memory)
		p := make([]byte, n)
		read, _ := unix.Pread(memory, p, int64(address))
		return p[:max(read, 0)]
	})
	return content
}

// callFile keeps /proc/PID/syscall of the last thread open. Opening it takes a third as long as an append.
type callFile struct {
	mu     sync.Mutex
	thread uint32
	file   *os.File // may be nil
}

// await is awaitSyscall.
func (c *callFile) await(thread uint32) []string {
	if !c.mu.TryLock() {
		return awaitSyscall(thread)
	}
	defer c.mu.Unlock()
	if c.thread == thread && c.file != nil {
		var text [256]byte
		n, _ := unix.Pread(int(c.file.Fd()), text[:], 0)
		if fields := strings.Fields(string(text[:max(n, 0)])); len(fields) > 1 { // it is neither running nor gone
			return fields
		}
	}
	if c.file != nil {
		c.file.Close()
		c.file = nil
	}
	if c.thread == thread { // programs that take turns would only pay for it
		c.file, _ = os.Open(procPath(thread, "/syscall"))
	}
	c.thread = thread
	return awaitSyscall(thread)
}

func (c *callFile) close() { c.await(0) }
