package procfs

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Limits of one search in /proc. A search that exceeds them finds nothing, so the mount publishes the file, and a later
// write starts a new version. A wrong answer therefore costs an intermediate version, never data.
const (
	maxDescriptors = 4096 // per process; scanning 4,096 takes about 10 ms
	maxDescendants = 256
	maxAncestors   = 64
)

func procPath(pid uint32, rest string) string {
	return "/proc/" + strconv.FormatUint(uint64(pid), 10) + rest
}

// stat holds the fields of /proc/PID/stat that this package uses.
type stat struct {
	state   byte   // Z or X: the process has exited
	flags   uint64 // PF_*
	pending uint64 // pending signals of the thread, bit n-1 for signal n
	code    int    // as wait(2) reports it; also while a fatal signal is being handled
}

func readStat(pid uint32) (stat, bool) {
	var buf [1024]byte // about 300 bytes are used; one read returns them all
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
	return stat{state: w[0][0], flags: num(9), pending: num(31), code: int(num(52))}, true
}

// IsKernelThread reports whether a thread belongs to the kernel.
func IsKernelThread(thread uint32) bool {
	const kthread = 0x200000                    // PF_KTHREAD
	if mapped, _ := hasMemory(thread); mapped { // its stat may block: see InExec
		return false
	}
	s, _ := readStat(thread)
	return s.flags&kthread != 0
}

// signal returns the signal that is terminating the process, or 0.
func (s stat) signal() syscall.Signal {
	switch sig := syscall.Signal(s.code & 0x7f); sig {
	case syscall.SIGSTOP, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU:
		return 0 // the process is only stopped
	default:
		return sig
	}
}

// InExec reports whether a process is inside execve(2). Reading its descriptors or /proc/PID/stat then blocks until the
// new program runs. InExec itself does not block.
func InExec(pid uint32) bool {
	mapped, code := hasMemory(pid)
	return mapped && !code
}

// hasMemory reports whether a process has an address space, and whether that contains code. An exiting process has
// released its address space. A process inside execve(2) has a stack but no code yet. hasMemory does not block.
func hasMemory(pid uint32) (mapped, code bool) {
	statm, err := openStatm(pid)
	if err != nil {
		return false, false
	}
	defer unix.Close(statm)
	return readStatm(statm)
}

func openStatm(pid uint32) (statm int, err error) {
	return unix.Open(procPath(pid, "/statm"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
}

// readStatm implements hasMemory for an open /proc/PID/statm.
func readStatm(statm int) (mapped, code bool) {
	var buf [128]byte
	n, err := unix.Pread(statm, buf[:], 0)
	if err != nil || n <= 0 {
		return false, false
	}
	w := bytes.Fields(buf[:n]) // pages: total, resident, shared, code
	return len(w) > 3 && string(w[0]) != "0", len(w) > 3 && string(w[3]) != "0"
}

// isGraceful reports whether a signal asks a program to terminate, as Ctrl-C, a time limit or a closed pipe does. Most
// programs do not handle these signals, and their output so far is still wanted. Any other signal means a kill or a
// crash.
func isGraceful(sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGALRM, syscall.SIGXCPU:
		return true
	}
	return false
}

// Crashing reports whether a process is terminating by a kill or a crash, as opposed to a graceful signal such as
// SIGINT, SIGTERM or SIGPIPE. It can block; see Query.
func Crashing(pid uint32) bool {
	st, ok := readStat(pid)
	return ok && st.signal() != 0 && !isGraceful(st.signal())
}

// Gone reports whether a process no longer exists.
func Gone(pid uint32) bool {
	var st unix.Stat_t
	return unix.Stat(procPath(pid, ""), &st) != nil
}

// BeingKilled reports whether a signal is terminating a process that has not exited yet. It can block; see Query.
func BeingKilled(pid uint32) bool {
	st, ok := readStat(pid)
	return ok && st.signal() != 0 && st.state != 'Z' && st.state != 'X'
}

// Dying reports whether a process is gone, is terminating by a signal, or has SIGKILL pending.
func Dying(pid uint32) bool {
	st, ok := readStat(pid)
	return !ok || st.pending&(1<<(syscall.SIGKILL-1)) != 0 || st.signal() != 0
}

// TerminationPending reports whether SIGINT, SIGTERM or SIGHUP is pending for a process.
func TerminationPending(pid uint32) bool {
	text, err := os.ReadFile(procPath(pid, "/status"))
	if err != nil {
		return false
	}
	pending := signalSet(text, "SigPnd:") | signalSet(text, "ShdPnd:")
	const terminating = 1<<(syscall.SIGINT-1) | 1<<(syscall.SIGTERM-1) | 1<<(syscall.SIGHUP-1)
	return pending&terminating != 0
}

// readSyscall returns /proc/PID/syscall: the number and arguments of the call in which a thread is blocked, or
// "running". It returns "" if the thread cannot be inspected.
func readSyscall(pid uint32) string {
	return strings.TrimSpace(readSmall(pid, "/syscall"))
}

// A thread that has sent a FUSE request goes to sleep as soon as it is scheduled.
const (
	sleepTimeout = 5 * time.Second // upper bound on an overloaded machine
	sleepTick    = 100 * time.Microsecond
)

// awaitSyscall returns the number and the arguments of the call for which a thread has sent a FUSE request.
func awaitSyscall(thread uint32) []string {
	call := readSyscall(thread)
	for start := time.Now(); call == "running" && time.Since(start) < sleepTimeout; call = readSyscall(thread) {
		time.Sleep(sleepTick)
	}
	return strings.Fields(call)
}

// OverridesAppend reports whether a thread that waits for a FUSE WRITE is in pwritev2(2) with RWF_NOAPPEND. The request
// itself carries only the descriptor's flags. The check cannot block on execve(2), which terminates all other threads
// first.
func OverridesAppend(thread uint32) bool {
	w := awaitSyscall(thread) // number, fd, iov, iovcnt, two halves of the offset, flags
	if len(w) < 7 || w[0] != strconv.Itoa(unix.SYS_PWRITEV2) {
		return false
	}
	flags, err := strconv.ParseUint(w[6], 0, 64)
	return err == nil && flags&unix.RWF_NOAPPEND != 0
}
