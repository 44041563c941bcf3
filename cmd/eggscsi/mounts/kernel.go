package mounts

import (
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// systemCalls are the calls of this package that older kernels lack.
var systemCalls = []struct {
	name   string
	number uintptr
}{
	{"open_tree(2)", unix.SYS_OPEN_TREE},
	{"move_mount(2)", unix.SYS_MOVE_MOUNT},
	{"mount_setattr(2)", unix.SYS_MOUNT_SETATTR},
	{"openat2(2)", unix.SYS_OPENAT2},
}

// CheckKernel fails if the kernel lacks something that this package needs. It ignores the version, since vendors
// backport.
func CheckKernel() error {
	var missing []string
	for _, call := range systemCalls {
		const badDescriptor = ^uintptr(0) // with that and without a path, a call has no effect
		if _, _, errno := unix.Syscall6(call.number, badDescriptor, 0, 0, 0, 0, 0); errno == unix.ENOSYS {
			missing = append(missing, call.name)
		}
	}
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, "/", unix.AT_STATX_DONT_SYNC, unix.STATX_MNT_ID, &stat)
	if err != nil || stat.Mask&unix.STATX_MNT_ID == 0 {
		missing = append(missing, "the mount id in statx(2)")
	}
	if len(missing) > 0 {
		return fmt.Errorf("check the kernel of this host: it lacks %s: volumes need Linux 5.12 or later",
			strings.Join(missing, ", "))
	}
	return nil
}
