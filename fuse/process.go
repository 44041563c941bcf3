package fuse

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Limits of one search in /proc. Beyond them it finds nobody, and the file is published. A process that writes after
// that starts a new version. So a wrong answer costs an intermediate version, and never data.
const (
	maxDescriptors = 4096 // of one process; 4,096 take some 10 ms
	maxFamily      = 256  // descendants
	maxAncestors   = 64
)

// openFile is what a descriptor is compared with: the inode, and whether it may write.
type openFile struct {
	major, minor uint32
	ino          uint64
	writes       bool
}

var errUnreadable = errors.New("the process may not be looked at")

func procPath(pid uint32, rest string) string {
	return "/proc/" + strconv.FormatUint(uint64(pid), 10) + rest
}

// access is how a process has a file open for writing.
type access uint8

const (
	noAccess  access = iota
	untilExec        // by descriptors that end when it executes a program
	acrossExec
)

// accessOf returns how a process has f open for writing. It fails with errUnreadable. A process that is gone has
// nothing open.
func accessOf(pid uint32, f openFile) (access, error) {
	dir, err := openDescriptors(pid)
	if err != nil {
		return noAccess, procError(err)
	}
	defer unix.Close(dir)
	return accessIn(dir, pid, f)
}

func openDescriptors(pid uint32) (dir int, err error) {
	return unix.Open(procPath(pid, "/fd"), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
}

// accessIn is accessOf for /proc/PID/fd that is open, at its beginning.
func accessIn(dir int, pid uint32, f openFile) (access, error) {
	var buf [4096]byte
	most := noAccess
	for seen := 0; seen < maxDescriptors; {
		n, err := unix.ReadDirent(dir, buf[:])
		if err != nil {
			return noAccess, procError(err)
		}
		if n <= 0 { // only this is the end; a signal may cut a listing short before that
			break
		}
		for at := 0; at+direntName < n; {
			size := int(buf[at+16]) | int(buf[at+17])<<8
			name := buf[at+direntName : at+size] // a number and a NUL, or "." or ".."
			if at += size; name[0] == '.' {
				continue
			}
			seen++
			if !isInode(dir, name, f) {
				continue
			}
			if most = max(most, descriptorAccess(pid, name, f.writes)); most == acrossExec {
				return most, nil
			}
		}
	}
	return most, nil
}

// direntName is where the name begins in what getdents64(2) returns.
const direntName = 19

func procError(err error) error {
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return errUnreadable
}

// isInode reports whether a descriptor, named as getdents64 does, is one of the inode. It does not ask the file system
// that the descriptor belongs to, which may be this one. It is called for every descriptor of the caller at every
// close, so it takes the name as it is.
func isInode(dir int, name []byte, f openFile) bool {
	var st unix.Statx_t
	const flags, mask = unix.AT_STATX_DONT_SYNC | unix.AT_NO_AUTOMOUNT, unix.STATX_INO
	_, _, e := unix.Syscall6(unix.SYS_STATX, uintptr(dir), uintptr(unsafe.Pointer(&name[0])),
		flags, mask, uintptr(unsafe.Pointer(&st)), 0)
	return e == 0 && st.Ino == f.ino && st.Dev_major == f.major && st.Dev_minor == f.minor
}

// descriptorAccess returns how a descriptor has a file open, if writes is set, and noAccess otherwise.
func descriptorAccess(pid uint32, name []byte, writes bool) access {
	if !writes {
		return noAccess // readers cannot be told apart, and change nothing
	}
	fd, _, _ := bytes.Cut(name, []byte{0})
	text, err := os.ReadFile(procPath(pid, "/fdinfo/"+string(fd)))
	if err != nil {
		return noAccess
	}
	_, rest, ok := bytes.Cut(text, []byte("flags:\t"))
	if !ok {
		return noAccess
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	flags, err := strconv.ParseUint(string(line), 8, 64)
	switch {
	case err != nil || flags&unix.O_ACCMODE == unix.O_RDONLY:
		return noAccess
	case flags&unix.O_CLOEXEC != 0:
		return untilExec
	}
	return acrossExec
}

// hasMapped reports whether a process has a shared, writable mapping of the inode.
func hasMapped(pid uint32, f openFile) bool {
	text, err := os.ReadFile(procPath(pid, "/maps"))
	if err != nil {
		return false
	}
	dev := hex2(f.major) + ":" + hex2(f.minor)
	ino := strconv.FormatUint(f.ino, 10)
	for line := range bytes.Lines(text) {
		w := bytes.Fields(line) // range, modes, offset, device, inode, path
		if len(w) >= 5 && len(w[1]) == 4 && w[1][1] == 'w' && w[1][3] == 's' &&
			string(w[3]) == dev && string(w[4]) == ino {
			return true
		}
	}
	return false
}

func hex2(n uint32) string {
	s := strconv.FormatUint(uint64(n), 16)
	if len(s) < 2 {
		return "0" + s
	}
	return s
}

// stat is what is read of /proc/PID/stat.
type stat struct {
	state   byte   // Z and X: it has ended
	pending uint64 // signals of the thread, bit n-1 for signal n
	code    int    // as wait(2) reports it; also while a fatal signal is being handled
}

func readStat(pid uint32) (stat, bool) {
	var buf [1024]byte // some 300 are used; one read returns all
	fd, err := unix.Open(procPath(pid, "/stat"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return stat{}, false
	}
	n, err := unix.Read(fd, buf[:])
	unix.Close(fd)
	if err != nil || n <= 0 {
		return stat{}, false
	}
	text := buf[:n]
	i := bytes.LastIndexByte(text, ')')
	if i < 0 {
		return stat{}, false
	}
	w := bytes.Fields(text[i+1:]) // from field 3, the state
	if len(w) < 50 {
		return stat{}, false
	}
	num := func(field int) uint64 {
		n, _ := strconv.ParseUint(string(w[field-3]), 10, 64)
		return n
	}
	return stat{state: w[0][0], pending: num(31), code: int(num(52))}, true
}

// signal is what a process is ending by, or 0.
func (s stat) signal() syscall.Signal {
	switch sig := syscall.Signal(s.code & 0x7f); sig {
	case syscall.SIGSTOP, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU:
		return 0 // shown of a stopped process
	default:
		return sig
	}
}

// inExec reports whether a process is in the middle of an execve(2). Nobody can look at its descriptors then, nor at
// its /proc/PID/stat: whoever tries waits until the new program runs.
func inExec(pid uint32) bool {
	some, code := hasMemory(pid)
	return some && !code
}

// hasMemory reports whether a process has memory, and whether the kernel knows code in it. A process that ends has
// given its memory back. One that is starting a program has a stack and no code yet. To ask that waits for nothing.
func hasMemory(pid uint32) (some, code bool) {
	statm, err := openMemory(pid)
	if err != nil {
		return false, false
	}
	defer unix.Close(statm)
	return memoryIn(statm)
}

func openMemory(pid uint32) (statm int, err error) {
	return unix.Open(procPath(pid, "/statm"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
}

// memoryIn is hasMemory for /proc/PID/statm that is open.
func memoryIn(statm int) (some, code bool) {
	var buf [128]byte
	n, err := unix.Pread(statm, buf[:], 0)
	if err != nil || n <= 0 {
		return false, false
	}
	w := bytes.Fields(buf[:n]) // pages: all, resident, shared, code
	return len(w) > 3 && string(w[0]) != "0", len(w) > 3 && string(w[3]) != "0"
}

// orderly reports whether a signal asks a program to end, as Ctrl-C, a time limit and a closed pipe do. Most programs
// have no handler for it, and what they wrote until then is wanted. The other signals kill a program, or are its crash.
func orderly(sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGALRM, syscall.SIGXCPU:
		return true
	}
	return false
}

// crashes reports whether a process is ending by a signal that is not orderly.
func crashes(pid uint32) bool {
	st, ok := readStat(pid)
	return ok && st.signal() != 0 && !orderly(st.signal())
}

// ended reports whether a process is no more.
func ended(pid uint32) bool {
	var st unix.Stat_t
	return unix.Stat(procPath(pid, ""), &st) != nil
}

// beingKilled reports whether a process is ending by a signal and has not ended yet.
func beingKilled(pid uint32) bool {
	st, ok := readStat(pid)
	return ok && st.signal() != 0 && st.state != 'Z' && st.state != 'X'
}

// dying reports whether a process is gone, ending, or about to end.
func dying(pid uint32) bool {
	st, ok := readStat(pid)
	return !ok || st.pending&(1<<(syscall.SIGKILL-1)) != 0 || st.signal() != 0
}

// askedToEnd reports whether a signal is pending for a process that asks it to end.
func askedToEnd(pid uint32) bool {
	text, err := os.ReadFile(procPath(pid, "/status"))
	if err != nil {
		return false
	}
	var pending uint64
	for _, field := range []string{"SigPnd:", "ShdPnd:"} {
		_, rest, _ := bytes.Cut(text, []byte(field))
		line, _, _ := bytes.Cut(rest, []byte("\n"))
		n, _ := strconv.ParseUint(string(bytes.TrimSpace(line)), 16, 64)
		pending |= n
	}
	const asks = 1<<(syscall.SIGINT-1) | 1<<(syscall.SIGTERM-1) | 1<<(syscall.SIGHUP-1)
	return pending&asks != 0
}

// opens reports whether a thread is in open(2).
func opens(pid uint32) bool {
	call := callOf(pid)
	return call == unix.SYS_OPENAT || call == unix.SYS_OPENAT2
}

// callOf returns the number of the system call in which a thread waits, or -1.
func callOf(pid uint32) int {
	number, _, _ := strings.Cut(readCall(pid), " ")
	call, err := strconv.Atoi(number)
	if err != nil {
		return -1 // "running"
	}
	return call
}

// readCall returns /proc/PID/syscall: the number and arguments of the call in which a thread waits, or "running". It
// returns "" when the thread may not be examined.
func readCall(pid uint32) string {
	text, _ := os.ReadFile(procPath(pid, "/syscall"))
	return strings.TrimSpace(string(text))
}

// A thread that has sent a request goes to sleep as soon as it gets a processor.
const (
	sleepTimeout = 5 * time.Second // for that, on an overloaded machine
	sleepTick    = 100 * time.Microsecond
)

// overridesAppend reports whether a thread that waits for a WRITE is in pwritev2(2) with RWF_NOAPPEND. The request has
// only the flags of the descriptor. The read cannot block on execve(2), which ends all other threads first.
func overridesAppend(thread uint32) bool {
	call := readCall(thread)
	for start := time.Now(); call == "running" && time.Since(start) < sleepTimeout; call = readCall(thread) {
		time.Sleep(sleepTick)
	}
	w := strings.Fields(call) // number, fd, iov, iovcnt, two halves of the offset, flags
	if len(w) < 7 || w[0] != strconv.Itoa(unix.SYS_PWRITEV2) {
		return false
	}
	flags, err := strconv.ParseUint(w[6], 0, 64)
	return err == nil && flags&unix.RWF_NOAPPEND != 0
}
