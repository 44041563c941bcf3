package procfs

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
)

// harmless are the signals whose default action does not terminate a process, bit n-1 for signal n.
const harmless = 1<<(syscall.SIGCHLD-1) | 1<<(syscall.SIGCONT-1) | 1<<(syscall.SIGURG-1) | 1<<(syscall.SIGWINCH-1) |
	1<<(syscall.SIGSTOP-1) | 1<<(syscall.SIGTSTP-1) | 1<<(syscall.SIGTTIN-1) | 1<<(syscall.SIGTTOU-1)

// Doomed reports whether a thread will certainly never return to its program: a fatal signal is pending for it, or is
// terminating it. Unlike Dying it is false for a thread that cannot be inspected, and it does not block.
func Doomed(thread uint32) bool {
	text, err := os.ReadFile(procPath(thread, "/status"))
	if err != nil {
		return false
	}
	if hasFatalSignal(text) {
		return true
	}
	if mapped, _ := hasMemory(thread); mapped { // an exiting process closes its files after it has freed its memory
		return false
	}
	killed, _ := Query(closeTimeout, func() bool { return BeingKilled(thread) })
	return killed
}

// Exited reports whether a thread has certainly exited. Unlike Gone it is false for a thread that /proc hides, and true
// for a zombie. It does not block.
func Exited(thread uint32) bool {
	if syscall.Kill(int(thread), 0) == syscall.ESRCH {
		return true
	}
	status, _ := os.ReadFile(procPath(thread, "/status"))
	return bytes.Contains(status, []byte("\nState:\tZ"))
}

// hasFatalSignal reports whether /proc/PID/status shows a pending signal that will terminate the process.
func hasFatalSignal(status []byte) bool {
	pending := signalSet(status, "SigPnd:") | signalSet(status, "ShdPnd:")
	if !bytes.Contains(status, []byte("\nTracerPid:\t0\n")) { // a debugger can discard any other, as it does Ctrl-C
		pending &= 1 << (syscall.SIGKILL - 1)
	}
	handled := signalSet(status, "SigBlk:") | signalSet(status, "SigIgn:") | signalSet(status, "SigCgt:")
	return pending&^handled&^harmless != 0
}

// signalSet returns a field of /proc/PID/status that is a set of signals.
func signalSet(status []byte, field string) uint64 {
	_, rest, _ := bytes.Cut(status, []byte("\n"+field))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	set, _ := strconv.ParseUint(string(bytes.TrimSpace(line)), 16, 64)
	return set
}

// departure is what /proc told about a thread before it exited with a request still in progress.
type departure struct {
	thread, process uint32
	crashed         bool
}

// departures are the threads whose requests have outlived them.
type departures struct {
	count atomic.Int32 // len(list), for a check without the lock
	mu    sync.Mutex
	list  []*departure
}

// Remember keeps what Inspect and ProcessOf need to know about a doomed thread, which is about to exit before its
// request has ended. Otherwise the close of a killed writer would look like any other, and publish half a file.
// crashed makes it count as a crash, whatever the signal. forget must be called when the request has ended.
func (in *Inspector) Remember(thread uint32, crashed bool) (forget func()) {
	if !crashed {
		crashing, ok := Query(closeTimeout, func() bool { return Crashing(thread) })
		crashed = crashing || !ok
	}
	d, all := &departure{thread, ProcessOf(thread), crashed}, &in.departed
	all.mu.Lock()
	defer all.mu.Unlock()
	all.list = append(all.list, d)
	all.count.Add(1)
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.list = slices.DeleteFunc(all.list, func(x *departure) bool { return x == d })
		all.count.Add(-1)
	}
}

// find returns what is remembered of a thread, or nil. A thread that is remembered twice has crashed if either says so.
func (all *departures) find(thread uint32) (found *departure) {
	if all.count.Load() == 0 {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, d := range all.list {
		if d.thread == thread && (found == nil || d.crashed) {
			found = d
		}
	}
	return found
}

// inspect is Inspector.Inspect for a close by the departed thread, whose process has no descriptors any more.
func (d *departure) inspect(s search) (info CloseInfo) {
	s.PID = d.process
	if slices.ContainsFunc(s.Writers, s.isCloser) {
		if info.By = ByWriter; d.crashed {
			info.By = ByCrashed
		}
	}
	held, ok := Query(closeTimeout, func() bool { return !s.blind && s.heldByWriter() })
	if held || !ok {
		info.Held = Another
	}
	return info
}
