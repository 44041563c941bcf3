package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
)

// The watchdog is a second process that aborts the daemon's FUSE connection when the daemon is killed.
//
// The kernel aborts a connection when /dev/fuse is closed. But a thread that invalidates pages waits, even after
// SIGKILL, for a page whose READ the dead threads will never answer. That thread keeps all of the daemon's descriptors
// open, so neither the connection nor a pipe to the watchdog ends. The watchdog therefore relies on its parent-death
// signal, which the kernel sends when the thread that started it exits.
const (
	// watchdogName is the watchdog's argv[0]. It differs from eggsfuse, so that "killall -9 eggsfuse" spares it.
	watchdogName = "eggsfs-watchdog"
	// daemonDied is the parent-death signal: a real-time signal, which no administrator or service manager sends.
	daemonDied = syscall.Signal(42)
	// abortFD is the descriptor of fuse.Mounted.AbortFile in the watchdog.
	abortFD = 3
)

// runWatchdog is the watchdog process. It returns its exit code.
func runWatchdog() int {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // the daemon may still be killed while it shuts down
	died := make(chan os.Signal, 1)
	signal.Notify(died, daemonDied)
	_ = os.WriteFile("/proc/self/comm", []byte(watchdogName), 0) // otherwise ps shows "exe"
	_, _ = io.WriteString(os.Stdout, okWord)
	os.Stdout.Close()
	<-died
	if _, err := os.NewFile(abortFD, "abort").WriteString("1"); err != nil {
		return exitFailure
	}
	return exitOK
}

// startWatchdog returns when a watchdog is ready. It starts another one whenever that is killed. The last one exits
// with this process.
func startWatchdog(abort *os.File, log *slog.Logger) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // this thread only ever waits for the watchdog, so SIGKILL ends it
		c, err := spawnWatchdog(abort)
		started <- err
		if err != nil {
			return
		}
		for err == nil {
			log.Warn("the watchdog has exited, restarting it", "err", c.Wait())
			c, err = spawnWatchdog(abort)
		}
		warnNoWatchdog(log, err)
	}()
	return <-started
}

func spawnWatchdog(abort *os.File) (*exec.Cmd, error) {
	c := exec.Command("/proc/self/exe") // an upgrade may have replaced the file
	c.Args, c.Dir, c.ExtraFiles = []string{watchdogName}, "/", []*os.File{abort}
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: daemonDied}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", watchdogName, err)
	}
	if word, err := io.ReadAll(out); string(word) != okWord {
		return nil, fmt.Errorf("start %s: it exited early: %w", watchdogName, errors.Join(err, c.Wait()))
	}
	return c, nil
}

func warnNoWatchdog(log *slog.Logger, cause error) {
	log.Warn("no watchdog: if eggsfuse is killed, programs may hang until umount -f", "err", cause)
}
