package procfs

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// File identifies the inode that descriptors and mappings are compared with.
type File struct {
	Major, Minor uint32
	Ino          uint64
	Writes       bool // the file is open for writing; if false, no descriptor matches
}

// inodeID identifies an inode of any file system.
type inodeID struct {
	major, minor uint32
	ino          uint64
}

func (f File) id() inodeID { return inodeID{f.Major, f.Minor, f.Ino} }

var errUnreadable = errors.New("the process cannot be inspected")

// Access describes how a process has a file open for writing.
type Access uint8

// Kinds of access, from the weakest to the strongest.
const (
	NoAccess   Access = iota
	UntilExec         // only through close-on-exec descriptors
	AcrossExec        // through a descriptor that survives execve(2)
)

// AccessOf returns how a process has f open for writing. A process that no longer exists has nothing open. AccessOf
// fails if the process cannot be inspected. It can block; see Query.
func AccessOf(pid uint32, f File) (Access, error) {
	dir, err := openDescriptors(pid)
	if err != nil {
		return NoAccess, procError(err)
	}
	defer unix.Close(dir)
	return accessIn(dir, pid, f, nil)
}

func openDescriptors(pid uint32) (dir int, err error) {
	return unix.Open(procPath(pid, "/fd"), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
}

// accessIn implements AccessOf. dir is a descriptor of /proc/PID/fd at offset 0. Unless visit is nil, it is called for
// each descriptor up to the first that gives AcrossExec.
func accessIn(dir int, pid uint32, f File, visit func(name []byte, id inodeID)) (Access, error) {
	var buf [4096]byte
	strongest := NoAccess
	for seen := 0; seen < maxDescriptors; {
		n, err := unix.ReadDirent(dir, buf[:])
		if err != nil {
			return NoAccess, procError(err)
		}
		if n <= 0 { // a short read is not the end: a signal can cause one
			break
		}
		for at := 0; at+direntName < n; {
			size := int(buf[at+16]) | int(buf[at+17])<<8
			name := buf[at+direntName : at+size] // a number and a NUL, or "." or ".."
			if at += size; name[0] == '.' {
				continue
			}
			seen++
			id, open := inodeOf(dir, name)
			if open && visit != nil {
				visit(name, id)
			}
			if !open || id != f.id() {
				continue
			}
			if strongest = max(strongest, descriptorAccess(pid, name, f.Writes)); strongest == AcrossExec {
				return strongest, nil
			}
		}
	}
	return strongest, nil
}

// direntName is the offset of the name in a record of getdents64(2).
const direntName = 19

func procError(err error) error {
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return errUnreadable
}

// inodeOf returns what a descriptor refers to. It does not query the descriptor's file system, which may be the
// calling mount. It runs for every descriptor on every close, so it takes the NUL-terminated name from getdents64(2)
// without copying it.
func inodeOf(dir int, name []byte) (id inodeID, open bool) {
	var st unix.Statx_t
	const flags, mask = unix.AT_STATX_DONT_SYNC | unix.AT_NO_AUTOMOUNT, unix.STATX_INO
	_, _, e := unix.Syscall6(unix.SYS_STATX, uintptr(dir), uintptr(unsafe.Pointer(&name[0])),
		flags, mask, uintptr(unsafe.Pointer(&st)), 0)
	return inodeID{st.Dev_major, st.Dev_minor, st.Ino}, e == 0
}

// descriptorAccess returns the access that one descriptor gives, or NoAccess if writes is false.
func descriptorAccess(pid uint32, name []byte, writes bool) Access {
	if !writes {
		return NoAccess // readers cannot be told apart, and change nothing
	}
	fd, _, _ := bytes.Cut(name, []byte{0})
	text, err := os.ReadFile(procPath(pid, "/fdinfo/"+string(fd)))
	if err != nil {
		return NoAccess
	}
	_, rest, ok := bytes.Cut(text, []byte("flags:\t"))
	if !ok {
		return NoAccess
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	flags, err := strconv.ParseUint(string(line), 8, 64)
	switch {
	case err != nil || flags&unix.O_ACCMODE == unix.O_RDONLY:
		return NoAccess
	case flags&unix.O_CLOEXEC != 0:
		return UntilExec
	}
	return AcrossExec
}

// HasMapped reports whether a process has a shared, writable mapping of f. It can block; see Query.
func HasMapped(pid uint32, f File) bool { return mappedInodes(pid, f.Major, f.Minor, true)[f.Ino] }

// mappedInodes returns the inodes of a device of which a process has a shared mapping. It returns nil if the process
// may exist, but cannot be inspected. It can block.
func mappedInodes(pid, major, minor uint32, onlyWritable bool) map[uint64]bool {
	text, err := os.ReadFile(procPath(pid, "/maps"))
	if err != nil && (pid == 0 || unix.Kill(int(pid), 0) != unix.ESRCH) { // hidepid makes a process look absent
		return nil
	}
	dev, inodes := hex2(major)+":"+hex2(minor), map[uint64]bool{}
	for line := range bytes.Lines(text) {
		w := bytes.Fields(line) // range, permissions, offset, device, inode, path
		shared := len(w) >= 5 && len(w[1]) == 4 && w[1][3] == 's' && string(w[3]) == dev
		if shared && (w[1][1] == 'w' || !onlyWritable) {
			if ino, err := strconv.ParseUint(string(w[4]), 10, 64); err == nil {
				inodes[ino] = true
			}
		}
	}
	return inodes
}

func hex2(n uint32) string {
	s := strconv.FormatUint(uint64(n), 16)
	if len(s) < 2 {
		return "0" + s
	}
	return s
}
