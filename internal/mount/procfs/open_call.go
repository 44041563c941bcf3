package procfs

import (
	"encoding/binary"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// The numbers of open(2) and creat(2) on amd64, which musl and older versions of glibc use. arm64 has neither call.
const (
	sysOpen  = 2
	sysCreat = 85
)

// decodeOpen reports whether the fields of a thread's /proc/PID/syscall are a call that opens a path, and returns its
// flags. They are 0 if they cannot be read.
func decodeOpen(thread uint32, fields []string) (flags uint64, opens bool) {
	call, ok := decodeCall(fields)
	if !ok {
		return 0, false
	}
	switch isAMD64 := runtime.GOARCH == "amd64"; {
	case call[0] == unix.SYS_OPENAT:
		return call[3], true
	case call[0] == unix.SYS_OPENAT2: // the flags are the first field of struct open_how
		if how := readMemory(thread, call[3], 8); len(how) == 8 {
			flags = binary.NativeEndian.Uint64(how)
		}
		return flags, true
	case call[0] == sysOpen && isAMD64:
		return call[2], true
	case call[0] == sysCreat && isAMD64:
		return unix.O_WRONLY | unix.O_CREAT | unix.O_TRUNC, true
	}
	return 0, false
}

// InOpen reports whether a thread is blocked in a call that opens a path.
func InOpen(thread uint32) bool {
	_, opens := decodeOpen(thread, strings.Fields(readSyscall(thread)))
	return opens
}

// OpenFlags returns the flags with which a thread that waits for a FUSE LOOKUP opens a path, since the request carries
// none. They are 0 for any other call. execve(2) looks names up before it takes the lock that this check needs.
func OpenFlags(thread uint32) uint32 {
	flags, _ := decodeOpen(thread, awaitSyscall(thread))
	return uint32(flags)
}

// OpensExistingToWrite reports whether OpenFlags are for writing, and lack O_CREAT.
func OpensExistingToWrite(thread uint32) bool {
	flags := OpenFlags(thread)
	return flags&unix.O_ACCMODE != unix.O_RDONLY && flags&unix.O_CREAT == 0
}

// MayOpenToWrite reports whether OpenFlags change the file, or are hidden from the mount, as by Yama. It reports false
// for a thread of another pid namespace.
func (*Inspector) MayOpenToWrite(thread uint32) bool {
	return thread != 0 && (readSyscall(thread) == "" || OpenFlags(thread)&(unix.O_ACCMODE|unix.O_TRUNC) != 0)
}
