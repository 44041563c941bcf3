package procfs

import (
	"path"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// sysRename is the number of rename(2) on amd64. arm64 has no such call.
const sysRename = 82

// Renames reports whether a thread that waits for the FUSE LOOKUP of a name is in a rename, and that name can only be
// the last part of its source or target. It reports false if the thread's calls are hidden from the mount.
func Renames(thread uint32, name string) (isLast bool) {
	var addresses []uint64
	switch call, _ := decodeCall(awaitSyscall(thread)); {
	case call[0] == unix.SYS_RENAMEAT || call[0] == unix.SYS_RENAMEAT2:
		addresses = []uint64{call[2], call[4]}
	case call[0] == sysRename && runtime.GOARCH == "amd64":
		addresses = []uint64{call[1], call[2]}
	}
	for _, address := range addresses {
		argument := unix.ByteSliceToString(readMemory(thread, address, unix.PathMax))
		dir, last := path.Split(strings.TrimRight(argument, "/"))
		if slices.Contains(strings.Split(dir, "/"), name) {
			return false
		}
		isLast = isLast || last == name
	}
	return isLast
}
