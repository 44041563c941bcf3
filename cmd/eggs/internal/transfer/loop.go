package transfer

import (
	"io/fs"
	"slices"
	"sync"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// destinations are the top directories that a copy writes to. On a mount they can lie within the source, and must be
// left out then. They are recognized by their inode numbers, which mean nothing on another file system.
type destinations struct {
	numbers sync.Map
	isMount func(device uint64) bool // nil: isEggsMount
}

// add records a directory of the cluster.
func (d *destinations) add(id eggs.InodeID) { d.numbers.Store(id.Ino(), true) }

// hasLocal reports whether a local directory is one that add has recorded.
func (d *destinations) hasLocal(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && d.hasNumber(st.Ino) && d.onMount(st)
}

// addLocal records a local directory.
func (d *destinations) addLocal(info fs.FileInfo) {
	if st, ok := info.Sys().(*syscall.Stat_t); ok && d.onMount(st) {
		d.numbers.Store(st.Ino, true)
	}
}

// has reports whether a directory of the cluster is one that addLocal has recorded.
func (d *destinations) has(id eggs.InodeID) bool { return d.hasNumber(id.Ino()) }

func (d *destinations) hasNumber(n uint64) bool {
	_, ok := d.numbers.Load(n)
	return ok
}

func (d *destinations) onMount(st *syscall.Stat_t) bool {
	if d.isMount != nil {
		return d.isMount(st.Dev)
	}
	return isEggsMount(st.Dev)
}

// isEggsMount reports whether a device number is that of a mount of EggsFS.
func isEggsMount(device uint64) bool {
	mounts, _ := mountinfo.GetMounts(mountinfo.FSTypeFilter("fuse.eggsfs")) // none without /proc
	return slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
		return unix.Mkdev(uint32(m.Major), uint32(m.Minor)) == device
	})
}
