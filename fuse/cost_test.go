package fuse

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func init() { helpers["sizes"], helpers["series"] = helpSizes, helpSeries }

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

// requestCounts returns how many requests of each kind the first mount has answered. It needs Config.Measure.
func (r *testMount) requestCounts() (n [operations]uint64) {
	for op := range n {
		c := r.m.fs.measures.took[op].Counts()
		n[op] = c.Total()
	}
	return n
}

// A file of up to 1 MiB takes one request of each kind. GETATTR is not counted: that of fstat(2) depends on the kernel's
// clock, and TestCreateKeepsDirectoryCached counts those of the directory.
func TestRequestsPerCreate(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.Measure = true })
	sizes := []string{"20000", "110000", "1048576"}
	before := r.requestCounts()
	if out, err := r.helper("sizes", sizes...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	most := [operations]uint64{opLookup: 1, opCreate: 1, opGetXattr: 1, opWrite: 1, opFlush: 1}
	for op, n := range r.requestCounts() {
		if n -= before[op]; operation(op) != opGetAttr && n > most[op]*uint64(len(sizes)) {
			t.Errorf("%d requests of kind %s for %d files", n, operationNames[op], len(sizes))
		}
	}
}

// seriesLength is how many names helpSeries creates.
const seriesLength = 50

// helpSeries creates "files" or "directories" in one thread.
func helpSeries(args []string) error {
	runtime.LockOSThread()
	create := makeOne
	if args[0] == "directories" {
		create = func(path string) error { return unix.Mkdir(path, 0o755) }
	}
	for i := range seriesLength {
		if err := create(fmt.Sprint(args[0], i)); err != nil {
			return err
		}
	}
	return nil
}

// TestCreateKeepsDirectoryCached: each close invalidated the attributes of its directory, so that the next create began
// with a GETATTR. Some kernels send one after every new name, so directories, which have no close, are the measure.
func TestCreateKeepsDirectoryCached(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.Measure, c.DirTimeout = true, time.Hour })
	getAttrs := func(kind string) uint64 {
		before := r.requestCounts()[opGetAttr]
		if out, err := r.helper("series", kind).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return r.requestCounts()[opGetAttr] - before
	}
	const atStart = 3 // of the helper's shell, and after the first close
	if files, dirs := getAttrs("files"), getAttrs("directories"); files > dirs+atStart {
		t.Errorf("%d new files took %d GETATTR requests, as many directories %d", seriesLength, files, dirs)
	}
}
