package main

import (
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"

	"golang.org/x/sys/unix"
)

// maxTraceLines bounds a trace in the log. The goroutine that has failed comes first, and thousands may follow.
const maxTraceLines = 200

// crashReport is a file in memory that outlives the daemon. It holds okWord after an orderly exit, and the runtime's
// trace after a crash.
type crashReport struct{ file *os.File }

// newCrashReport has the runtime write this process's crashes to a new report.
func newCrashReport() (crashReport, error) {
	fd, err := unix.MemfdCreate("eggsfuse-crash", unix.MFD_CLOEXEC)
	if err != nil {
		return crashReport{}, os.NewSyscallError("memfd_create", err)
	}
	r := crashReport{os.NewFile(uintptr(fd), "crash report")}
	return r, debug.SetCrashOutput(r.file, debug.CrashOptions{})
}

// exiting records that the daemon ends in order. After a panic, a trace still follows.
func (r crashReport) exiting() {
	if r.file != nil {
		_, _ = r.file.WriteString(okWord)
	}
}

// log says how the daemon of a mount has ended, unless that was in order.
func (r crashReport) log(to *slog.Logger, path string) {
	const maxBytes = 1 << 20
	text, _ := io.ReadAll(io.NewSectionReader(r.file, 0, maxBytes))
	if string(text) == okWord {
		return
	}
	const remedy = ": unmount it with 'umount -l', and mount it again"
	trace := strings.TrimPrefix(string(text), okWord)
	if trace == "" {
		to.Error("the daemon was killed, perhaps for lack of memory (see 'dmesg')"+remedy, "path", path)
		return
	}
	to.Error("the daemon has crashed"+remedy, "path", path)
	lines := strings.FieldsFunc(trace, func(c rune) bool { return c == '\n' })
	for _, line := range lines[:min(len(lines), maxTraceLines)] { // syslog would cut one long message
		to.Error("trace", "line", strings.TrimSpace(line))
	}
}
