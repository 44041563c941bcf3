package fuse

import (
	"fmt"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

func init() { helpers["sizes"] = helpSizes }

// helpSizes creates a file of each size with one write, after it has checked the size that fstat(2) suggests for it.
func helpSizes(args []string) error {
	for _, arg := range args {
		size, _ := strconv.Atoi(arg)
		fd, err := unix.Open(arg, unix.O_CREAT|unix.O_WRONLY|unix.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		var st unix.Stat_t
		if err := unix.Fstat(fd, &st); err != nil || st.Blksize != emptyIOSize {
			return fmt.Errorf("st_blksize is %d, %v", st.Blksize, err)
		}
		if n, err := unix.Write(fd, make([]byte, size)); n != size {
			return fmt.Errorf("wrote %d bytes, %v", n, err)
		}
		if err := unix.Close(fd); err != nil {
			return err
		}
	}
	return nil
}

// A file of up to 1 MiB takes one request of each kind. GETATTR is not counted: it depends on the kernel's clock.
func TestRequestsPerCreate(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.Measure = true })
	count := func() (n [operations]uint64) {
		for op := range n {
			c := r.m.fs.measures.took[op].Counts()
			n[op] = c.Total()
		}
		return n
	}
	sizes := []string{"20000", "110000", "1048576"}
	before := count()
	if out, err := r.helper("sizes", sizes...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	most := [operations]uint64{opLookup: 1, opCreate: 1, opGetXattr: 1, opWrite: 1, opFlush: 1}
	for op, n := range count() {
		if n -= before[op]; operation(op) != opGetAttr && n > most[op]*uint64(len(sizes)) {
			t.Errorf("%d requests of kind %s for %d files", n, operationNames[op], len(sizes))
		}
	}
}
