package procfs

import (
	"path"
	"runtime"

	"golang.org/x/sys/unix"
)

// sysRename is the number of rename(2) on amd64. arm64 has no such call.
const sysRename = 82

// Renames reports whether a thread that waits for a FUSE LOOKUP is in a rename whose source or target has a name. It
// reports false if the thread's calls are hidden from the mount.
func Renames(thread uint32, name string) bool {
	endsInName := func(address uint64) bool {
		return path.Base(unix.ByteSliceToString(readMemory(thread, address, unix.PathMax))) == name
	}
	switch call, _ := decodeCall(awaitSyscall(thread)); {
	case call[0] == unix.SYS_RENAMEAT || call[0] == unix.SYS_RENAMEAT2:
		return endsInName(call[2]) || endsInName(call[4])
	case call[0] == sysRename && runtime.GOARCH == "amd64":
		return endsInName(call[1]) || endsInName(call[2])
	}
	return false
}
