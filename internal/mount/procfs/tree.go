package procfs

import (
	"bytes"
	"os"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// children appends the children of all threads of a process.
func children(pid uint32, to []uint32) []uint32 {
	tasks, err := os.Open(procPath(pid, "/task"))
	if err != nil {
		return to
	}
	defer tasks.Close()
	names, _ := tasks.Readdirnames(maxDescriptors)
	for _, task := range names {
		text, err := os.ReadFile(procPath(pid, "/task/"+task+"/children"))
		if err != nil {
			continue
		}
		for w := range bytes.FieldsSeq(text) {
			if n, err := strconv.ParseUint(string(w), 10, 32); err == nil {
				to = append(to, uint32(n))
			}
		}
	}
	return to
}

// Descendants lists the descendants of pid, breadth first. It stops searching once it has found maxDescendants.
func Descendants(pid uint32) []uint32 {
	list := children(pid, nil)
	for i := 0; i < len(list) && len(list) < maxDescendants; i++ {
		list = children(list[i], list)
	}
	return list
}

// Ancestors lists the ancestors of pid, nearest first, up to and including last. If last is 0, it lists all of them.
func Ancestors(pid, last uint32) []uint32 {
	var list []uint32
	for range maxAncestors {
		if pid = statusID(pid, "PPid"); pid == 0 {
			break
		}
		list = append(list, pid)
		if last != 0 && SameProcess(last, pid) {
			break
		}
	}
	return list
}

// lastProcess caches the process of a thread, indexed by thread id. An entry is only a hint, but verifying it costs
// less than reading /proc.
var lastProcess [256]atomic.Uint32

// ProcessOf returns the process of a thread that is waiting for a reply. Callers should store the process rather than
// the thread, which may have exited and left /proc by the time the process closes its files.
func ProcessOf(thread uint32) uint32 {
	if thread == 0 || hasThread(thread, thread) {
		return thread
	}
	last := &lastProcess[thread%uint32(len(lastProcess))]
	if pid := last.Load(); hasThread(pid, thread) {
		return pid
	}
	pid := statusID(thread, "Tgid")
	if pid == 0 {
		return thread
	}
	last.Store(pid)
	return pid
}

// statusID returns a process id from /proc/PID/status, or 0. Unlike /proc/PID/stat, that file can be read while the
// process is in execve(2), where it may be waiting for the mount.
func statusID(pid uint32, field string) uint32 {
	text, err := os.ReadFile(procPath(pid, "/status"))
	if err != nil {
		return 0
	}
	_, rest, _ := bytes.Cut(text, []byte("\n"+field+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	id, err := strconv.ParseUint(string(bytes.TrimSpace(line)), 10, 32)
	if err != nil {
		return 0
	}
	return uint32(id)
}

// hasThread reports whether a thread is known to belong to a process. Signal 0 is not delivered.
func hasThread(pid, thread uint32) bool { return unix.Tgkill(int(pid), int(thread), 0) == nil }

// SameProcess reports whether two threads belong to the same process.
func SameProcess(a, b uint32) bool {
	if a == b || hasThread(a, b) {
		return true
	}
	if a == 0 || b == 0 {
		return false
	}
	var st unix.Stat_t
	return unix.Stat(procPath(a, "/task/"+strconv.FormatUint(uint64(b), 10)), &st) == nil
}

// Related reports whether pid is one of the processes or a descendant of one.
func Related(pid uint32, processes []uint32) bool {
	for range maxAncestors {
		for _, p := range processes {
			if SameProcess(p, pid) {
				return true
			}
		}
		if pid = statusID(pid, "PPid"); pid == 0 {
			return false
		}
	}
	return false
}
