package blockd

import (
	"fmt"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// volume is one file system, which several disk directories may share: ten
// simulated disks on one must not report its space ten times.
type volume struct {
	reserve uint64 // bytes left free for other users of the file system, such as the log and state

	mu      sync.Mutex
	dirs    []*service
	foreign int    // directories of other nodes that take blocks
	pending uint64 // bytes of puts that were admitted and are not finished
}

func (v *volume) join(d *service) {
	v.mu.Lock()
	v.dirs = append(v.dirs, d)
	v.mu.Unlock()
}

// Device returns a number that is the same for the disks of one file system, or 0 if the disk was never served.
func (s *Server) Device(id eggs.DiskID) uint64 {
	if d := s.find(id); d != nil {
		return d.diskDir.Device()
	}
	return 0
}

// SetForeignDirs says how many disks of other nodes share the space of each device.
func (s *Server) SetForeignDirs(count func(device uint64) int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for device, v := range s.volumes {
		v.mu.Lock()
		v.foreign = count(device)
		v.mu.Unlock()
	}
}

// Retire notes that a disk will get no more blocks. It is still served, but reports no space.
func (s *Server) Retire(id eggs.DiskID) {
	if d := s.find(id); d != nil {
		d.spaceless.Store(true)
	}
}

// share returns a directory's part of the space, without the reserve.
func (v *volume) share(space disk.Space) disk.Space {
	v.mu.Lock()
	n := uint64(v.foreign)
	for _, d := range v.dirs {
		if !d.spaceless.Load() {
			n++
		}
	}
	v.mu.Unlock()
	n = max(n, 1)
	return disk.Space{
		Capacity: space.Capacity / n, Free: (space.Free - min(space.Free, v.reserve)) / n,
	}
}

// admit lets a put of size bytes begin, or fails with Kind NoSpace. done must
// be called when the put is over.
func (v *volume) admit(f *disk.Dir, size int64) (done func(), err error) {
	space, err := f.Space()
	if err != nil {
		return nil, err
	}
	if space.NoInodes {
		return nil, eggs.E("blockd.Put", eggs.NoSpace, "the file system has no free inodes")
	}
	need := uint64(size)
	v.mu.Lock()
	defer v.mu.Unlock()
	// What others have written already is counted twice: near the reserve a put
	// is refused rather than the reserve touched.
	if space.Free < v.reserve+v.pending+need {
		return nil, eggs.E("blockd.Put", eggs.NoSpace, fmt.Sprintf(
			"%d bytes are free, %d are kept in reserve, %d are being written, %d are needed",
			space.Free, v.reserve, v.pending, need))
	}
	v.pending += need
	return func() {
		v.mu.Lock()
		v.pending -= need
		v.mu.Unlock()
	}, nil
}
