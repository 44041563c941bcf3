package procfs

import (
	"bytes"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// ForkCounter detects the creation of processes. Two equal counts mean that no process was created in between, unless
// process ids wrapped around.
type ForkCounter struct{ file *os.File }

// OpenForkCounter returns a counter. If /proc/loadavg cannot be opened, its count is always 0.
func OpenForkCounter() *ForkCounter {
	f, err := os.Open("/proc/loadavg")
	if err != nil {
		return &ForkCounter{}
	}
	return &ForkCounter{f}
}

// Count returns the most recently assigned process id, or 0 if it is unknown.
func (c *ForkCounter) Count() uint64 {
	if c.file == nil {
		return 0
	}
	var buf [128]byte
	n, err := unix.Pread(int(c.file.Fd()), buf[:], 0) // ReadAt would make two system calls on every create
	if err != nil {
		return 0
	}
	line := bytes.TrimSpace(buf[:n])
	last, err := strconv.ParseUint(string(line[bytes.LastIndexByte(line, ' ')+1:]), 10, 64)
	if err != nil {
		return 0
	}
	return last
}

// Close releases the counter's descriptor.
func (c *ForkCounter) Close() {
	if c.file != nil {
		c.file.Close()
	}
}
