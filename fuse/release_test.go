package fuse

import (
	"os"
	"testing"
)

// TestReleaseLeavesSlotForWriteback: the end of a flock(2) writes back the mapped files beside it. The RELEASE waited
// for that in the background slot that the kernel needed for the WRITE, and the mount hung.
func TestReleaseLeavesSlotForWriteback(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newChangeable(t, func(c *Config) { c.MaxBackground = 1 })
	r.sh("printf old > f; touch lock")
	p := r.runToPause(`
import fcntl
lock = os.open('lock', os.O_RDONLY)
fcntl.flock(lock, fcntl.LOCK_EX)
ctypes.memmove(mmap(os.open('f', os.O_RDWR), 3), b'new', 3)
pause()
os.close(lock)
pause()`)
	r.Cleanup(func() { r.m.abort() }) // first: in a deadlock the program could not exit
	p.resume()
	r.eventually("the end of the lock has published the mapped file", func() bool {
		got, _ := os.ReadFile(r.other("f"))
		return string(got) == "new"
	})
	r.ok(r.m.Unmount())
}
