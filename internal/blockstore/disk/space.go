package disk

import (
	"cmp"
	"math"

	"golang.org/x/sys/unix"
)

// Space is how large a directory's file system is.
type Space struct {
	Capacity uint64 // bytes that ordinary users could fill
	Free     uint64 // bytes that they still can; 0 with NoInodes
	Inodes   uint64 // files that can still be created; math.MaxUint64 if there is no fixed number
	NoInodes bool   // no file can be created
}

// Space asks the file system. Directories with the same Backing.Pool share the free space.
func (f *Dir) Space() (Space, error) {
	var st unix.Statfs_t
	if err := unix.Fstatfs(f.fd, &st); err != nil {
		return Space{}, wrap("disk.Space", f.path, err)
	}
	return spaceOf(&st), nil
}

// SpaceAt returns the space of the file system of any path.
func SpaceAt(path string) (Space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return Space{}, wrap("disk.Space", path, err)
	}
	return spaceOf(&st), nil
}

func spaceOf(st *unix.Statfs_t) Space {
	unit := uint64(cmp.Or(st.Frsize, st.Bsize)) // the unit of the counts; Bsize is the preferred size of a transfer
	space := Space{
		Capacity: (st.Blocks - min(st.Blocks, st.Bfree-min(st.Bfree, st.Bavail))) * unit,
		Free:     st.Bavail * unit,
		Inodes:   st.Ffree,
	}
	switch {
	case st.Files == 0: // file systems without a fixed number of inodes report 0 of 0
		space.Inodes = math.MaxUint64
	case st.Ffree == 0:
		space.Free, space.NoInodes = 0, true
	}
	return space
}
