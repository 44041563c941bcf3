package mounts

import (
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// removeCall makes a system call fail with ENOSYS on this thread.
func removeCall(number uint32) error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: number, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return errno
	}
	return nil
}

// TestCheckKernel: without mount_setattr(2) the node service was ready, and each mount failed.
func TestCheckKernel(t *testing.T) {
	require.NoError(t, CheckKernel())
	for name, number := range map[string]uint32{
		"open_tree": unix.SYS_OPEN_TREE, "move_mount": unix.SYS_MOVE_MOUNT, "mount_setattr": unix.SYS_MOUNT_SETATTR,
		"openat2": unix.SYS_OPENAT2, "statx": unix.SYS_STATX,
	} {
		err := OnOwnThread(func() error {
			if err := removeCall(number); err != nil {
				return err
			}
			return CheckKernel()
		})
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("without %s: %v", name, err)
		}
	}
}
