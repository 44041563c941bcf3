// Package mountpath finds the EggsFS mount that a local path lies on. It sends no request to a mount or to another
// network file system, so a dead one cannot block it. It knows nothing of clusters.
package mountpath

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"eggsfs/internal/mount/mountctl"
)

const (
	fsType = "fuse.eggsfs"
	// maxSymlinks are followed in one path, as by the kernel.
	maxSymlinks = 40
)

// localTypes are the file systems in which a lookup waits for no server.
var localTypes = []string{"btrfs", "ext2", "ext3", "ext4", "f2fs", "overlay", "rootfs", "tmpfs", "xfs", "zfs"}

// Location is where a local path lies on a mount.
type Location struct {
	Mountpoint string
	Addresses  string // ADDR[,ADDR…] of the mount's source, or what the option fsname has replaced it with
	Base       string // the path of what is mounted, by the mount table and as the mount's key sees it
	BaseInode  uint64 // its inode number; 0: unknown
	Below      string // the rest of the path, from "/"
	ReadOnly   bool   // as are the mounts of snapshots and past times
}

// Table is a mount table.
type Table []*mountinfo.Info

// Read reads a file in the format of /proc/self/mountinfo. It returns nil if that fails, or if no mount is of EggsFS.
func Read(file string) Table {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	all, err := mountinfo.GetMountsFromReader(f, nil)
	if err != nil || !slices.ContainsFunc(all, func(m *mountinfo.Info) bool { return m.FSType == fsType }) {
		return nil
	}
	return all
}

// Mounts returns the mounts of EggsFS that no other mount hides.
func (t Table) Mounts() Table {
	return slices.DeleteFunc(slices.Clone(t), func(m *mountinfo.Info) bool {
		if m.FSType != fsType {
			return true
		}
		top, _ := t.mountOf(m.Mountpoint)
		return top != m
	})
}

// Locate reports whether a path, which need not exist, lies on an EggsFS mount. It follows only the symlinks of local
// file systems.
func (t Table) Locate(p string) (Location, bool) {
	if !path.IsAbs(p) {
		dir, err := unix.Getwd() // os.Getwd would call stat(2)
		if err != nil {
			return Location{}, false
		}
		p = dir + "/" + p
	}
	p = t.resolve(p)
	m, _ := t.mountOf(p)
	if m == nil || m.FSType != fsType {
		return Location{}, false
	}
	addresses, subdir := mountctl.SplitSource(m.Source)
	l := Location{
		Mountpoint: m.Mountpoint, Addresses: addresses,
		ReadOnly: slices.Contains(strings.Split(m.Options+","+m.VFSOptions, ","), "ro"),
		Base:     path.Join("/", subdir, strings.TrimSuffix(m.Root, "//deleted")),
		Below:    path.Join("/", strings.TrimPrefix(p, m.Mountpoint)),
	}
	if _, local := t.mountOf(path.Dir(m.Mountpoint)); local {
		l.BaseInode = cachedInode(m)
	}
	return l, true
}

// resolve returns an absolute path without ".", ".." and local symlinks.
func (t Table) resolve(p string) string {
	done, rest := "/", strings.Split(p, "/")
	for followed := 0; len(rest) > 0; {
		done = path.Join(done, rest[0])
		rest = rest[1:]
		if _, local := t.mountOf(done); !local || followed == maxSymlinks {
			continue
		}
		target, err := os.Readlink(done)
		if err != nil {
			continue
		}
		followed++
		rest = append(strings.Split(target, "/"), rest...)
		done = path.Dir(done)
		if path.IsAbs(target) {
			done = "/"
		}
	}
	return done
}

// mountOf returns the mount that shows a clean path, or nil. local reports whether the whole path is in localTypes.
func (t Table) mountOf(p string) (top *mountinfo.Info, local bool) {
	longest := 0
	for _, m := range t {
		longest = max(longest, len(m.Mountpoint))
	}
	if len(p) > longest+1 { // no mount point lies deeper, and resolve asks for each directory of a path
		p = path.Dir(p[:longest+1])
	}
	local = true
	if p != "/" {
		top, local = t.mountOf(path.Dir(p))
	}
	for range t { // mounts may be stacked
		i := slices.IndexFunc(t, func(m *mountinfo.Info) bool {
			return m.Mountpoint == p && m != top && (top == nil || m.Parent == top.ID)
		})
		if i < 0 {
			break
		}
		top = t[i]
	}
	return top, local && top != nil && slices.Contains(localTypes, top.FSType)
}

// cachedInode returns the inode number of a mount's root as the kernel remembers it, or 0.
func cachedInode(m *mountinfo.Info) uint64 {
	const flags = unix.AT_STATX_DONT_SYNC | unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT
	const neverAsked = 1 // the number of a FUSE root until its attributes are first read
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, m.Mountpoint, flags, unix.STATX_INO, &st) != nil || st.Ino == neverAsked {
		return 0
	}
	return st.Ino
}
