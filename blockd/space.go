package blockd

import (
	"fmt"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// volume is one file system or pool, which several disk directories may share: ten
// simulated disks on one must not report its space ten times.
type volume struct {
	reserve uint64 // bytes left free for other users of the file system, such as the log and state

	mu      sync.Mutex
	dirs    []*service
	foreign int    // directories of other nodes that take blocks
	pending uint64 // bytes of puts that were admitted and are not finished

	used map[uint64]uint64 // bytes by disk.Backing.DataSet
}

func (v *volume) join(d *service) {
	v.mu.Lock()
	v.dirs = append(v.dirs, d)
	v.mu.Unlock()
}

func (v *volume) leave(d *service) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.dirs = slices.DeleteFunc(v.dirs, func(other *service) bool { return other == d })
	delete(v.used, d.diskDir.Backing().DataSet)
}

// Backing returns the storage of a disk, or the zero value if the disk is unknown.
func (s *Server) Backing(id eggs.DiskID) disk.Backing {
	if d := s.find(id); d != nil {
		return d.diskDir.Backing()
	}
	return disk.Backing{}
}

// SetForeignDirs says how many disks of other nodes share the space of each pool.
func (s *Server) SetForeignDirs(count func(pool uint64) int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for pool, v := range s.volumes {
		v.mu.Lock()
		v.foreign = count(pool)
		v.mu.Unlock()
	}
}

// Retire notes that a disk will get no more blocks. It is still served, but reports no space.
func (s *Server) Retire(id eggs.DiskID) {
	if d := s.find(id); d != nil {
		d.spaceless.Store(true)
	}
}

// poolSpace turns the space of a data set into that of its pool, by adding what the other disks' data sets use.
func (v *volume) poolSpace(dataSet uint64, space disk.Space) disk.Space {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.used[dataSet] = space.Capacity - min(space.Capacity, space.Free)
	for other, used := range v.used {
		if other != dataSet {
			space.Capacity += used
		}
	}
	return space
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
// be called when the put is over. With useReserve it may take a quarter of the reserve, or its size if that is more.
// A data directory on the same file system needs half of the reserve.
func (v *volume) admit(f *disk.Dir, size int64, useReserve bool) (done func(), err error) {
	space, err := f.Space()
	if err != nil {
		return nil, err
	}
	if space.NoInodes {
		return nil, eggs.E("blockd.Put", eggs.NoSpace, "the file system has no free inodes")
	}
	need, reserve := uint64(size), v.reserve
	if useReserve {
		reserve -= min(reserve, max(reserve/4, need))
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	// What others have written already is counted twice: near the reserve a put
	// is refused rather than the reserve touched.
	if space.Free < reserve+v.pending+need {
		return nil, eggs.E("blockd.Put", eggs.NoSpace, fmt.Sprintf(
			"%d bytes are free, %d are kept in reserve, %d are being written, %d are needed",
			space.Free, reserve, v.pending, need))
	}
	v.pending += need
	return func() {
		v.mu.Lock()
		v.pending -= need
		v.mu.Unlock()
	}, nil
}
