package backup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"eggsfs/eggs"
)

const (
	// SharePercent is how much of a data disk the backups may take: on 20 TB, eight backups of 100 million files.
	SharePercent = 2
	// FreePercent is how much of a data disk a backup leaves free, so that it never takes the writers' last space.
	FreePercent = 5
)

// Disk is a data disk that may hold backups.
type Disk struct {
	Dir string // for the backups; the Scheduler creates it
	// Space returns the disk's size, and the bytes that writers can still fill. It fails once the disk is no longer
	// at its path, or no longer takes data.
	Space func() (capacity, free uint64, err error)
}

// chooseDisk returns the first of the largest disks that have room for a whole share, or else the disk with the most
// room. So the backups stay on one disk while it has space. disks is not empty.
func chooseDisk(disks []Disk) Disk {
	best, most := disks[0], uint64(0)
	for _, d := range disks {
		capacity, free, err := d.Space()
		room := min(free-min(free, capacity/100*FreePercent), capacity/100*SharePercent)
		if err == nil && room > most {
			best, most = d, room
		}
	}
	return best
}

// allowance keeps the backups on a disk within SharePercent and FreePercent. It is safe for concurrent use.
type allowance struct {
	disk Disk

	mu        sync.Mutex
	used      uint64 // bytes of the backups on the disk, including one that is being written
	removable []File // oldest first; never the newest backup
}

// newAllowance takes the backups of all disks, oldest first.
func newAllowance(disk Disk, files []File) *allowance {
	a := &allowance{disk: disk}
	for i, f := range files {
		if filepath.Dir(f.Path) != disk.Dir {
			continue
		}
		a.used += uint64(f.Size)
		if i < len(files)-1 {
			a.removable = append(a.removable, f)
		}
	}
	return a
}

// take makes room for n more bytes by removing old backups. It fails with Kind NoSpace if that does not suffice.
func (a *allowance) take(n int) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	capacity, free, err := a.disk.Space()
	if err != nil {
		return err
	}
	a.used += uint64(n)
	for {
		switch {
		case a.used > capacity/100*SharePercent:
			err = fmt.Errorf("two backups do not fit in %d %% of the disk", SharePercent)
		case free < capacity/100*FreePercent+uint64(n):
			err = fmt.Errorf("a backup would leave less than %d %% of the disk free", FreePercent)
		default:
			return nil
		}
		if len(a.removable) == 0 {
			return &eggs.Error{Op: "backup.Write", Name: a.disk.Dir, Kind: eggs.NoSpace, Err: err}
		}
		oldest := a.removable[0]
		if err := remove(oldest.Path); err != nil {
			return err
		}
		a.removable = slices.Delete(a.removable, 0, 1)
		a.used -= uint64(oldest.Size)
		free += uint64(oldest.Size)
	}
}

// remove removes a file unless it is gone.
func remove(path string) error {
	if err := os.Remove(path); !os.IsNotExist(err) {
		return err
	}
	return nil
}

// guardedWriter asks allow before each write.
type guardedWriter struct {
	to    io.Writer
	allow func(n int) error
}

func (w guardedWriter) Write(p []byte) (int, error) {
	if err := w.allow(len(p)); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
