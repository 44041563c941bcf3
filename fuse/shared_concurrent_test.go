package fuse

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

func init() { helpers["neighbor"] = helpNeighbor }

const (
	neighbors      = 6
	neighborRounds = 40
)

// TestNeighborsOfOnePage: processes on three mounts write, read, extend and map the same pages at once. Each waits for a
// lease with pages locked, while its mount has to drop pages for the others. None may hang or miss a write.
func TestNeighborsOfOnePage(t *testing.T) {
	r := newChangeable(t)
	_, third := r.mount()
	r.ok(os.WriteFile(r.path("f"), make([]byte, 3*os.Getpagesize()), 0o644))
	progress := filepath.Join(t.TempDir(), "progress")
	r.ok(os.WriteFile(progress, make([]byte, neighbors), 0o644))
	var all sync.WaitGroup
	for i := range neighbors {
		dir := []string{r.dir, r.otherDir, third}[i%3]
		c := r.helper("neighbor", filepath.Join(dir, "f"), progress, fmt.Sprint(i))
		all.Go(func() {
			if out, err := c.CombinedOutput(); err != nil {
				t.Errorf("process %d: %v: %s", i, err, out)
			}
		})
	}
	all.Wait()
	got, err := os.ReadFile(r.path("f"))
	r.ok(err)
	if want := bytes.Repeat([]byte{neighborRounds}, neighbors); !bytes.HasPrefix(got, want) {
		t.Errorf("the file begins with %v, want %v", got[:neighbors], want)
	}
}

// helpNeighbor counts in its own byte of a file, and afterwards in that of a local one. It must read in the file at
// least what the local one had before. It also dirties the second page through a mapping, and extends the file.
func helpNeighbor(args []string) error {
	f, errFile := os.OpenFile(args[0], os.O_RDWR, 0)
	progress, errProgress := os.OpenFile(args[1], os.O_RDWR, 0)
	self, errSelf := strconv.ParseInt(args[2], 10, 0)
	if err := errors.Join(errFile, errProgress, errSelf); err != nil {
		return err
	}
	page := int64(os.Getpagesize())
	mapped, err := unix.Mmap(int(f.Fd()), page, int(page), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	done, got := make([]byte, neighbors), make([]byte, neighbors)
	for round := byte(1); round <= neighborRounds && err == nil; round++ {
		mapped[self] = round
		for _, off := range []int64{self, page + 100 + self, 3*page + int64(round)*neighbors + self} {
			if _, err := f.WriteAt([]byte{round}, off); err != nil {
				return err
			}
		}
		_, errNote := progress.WriteAt([]byte{round}, self)
		_, errDone := progress.ReadAt(done, 0)
		_, errGot := f.ReadAt(got, 0)
		for i := range got {
			if got[i] < done[i] {
				return fmt.Errorf("it has read %v after the writes %v: %v", got, done, errGot)
			}
		}
		err = errors.Join(errNote, errDone, errGot)
	}
	return errors.Join(err, f.Close())
}

// TestReadAheadAfterTruncation: a read ends where another mount has cut the file, in whichever order the mount answers
// the kernel's read-ahead requests.
func TestReadAheadAfterTruncation(t *testing.T) {
	r := newChangeable(t)
	content := bytes.Repeat([]byte{1}, 197_739)
	for i := range 40 {
		name, size := fmt.Sprint(i), []int{61_412, 65_536}[i%2]
		r.ok(os.WriteFile(filepath.Join(r.otherDir, name), content, 0o644))
		f, err := os.OpenFile(r.path(name), os.O_RDWR, 0)
		r.ok(err)
		_, err = f.ReadAt(make([]byte, 79), 2043)
		r.ok(errors.Join(err, os.Truncate(filepath.Join(r.otherDir, name), int64(size))))
		got := make([]byte, 69_342)
		n, err := unix.Pread(int(f.Fd()), got, 0)
		r.ok(errors.Join(err, f.Close()))
		if !bytes.Equal(got[:n], content[:size]) {
			t.Errorf("round %d: read %d bytes, want the first %d", i, n, size)
		}
	}
}
