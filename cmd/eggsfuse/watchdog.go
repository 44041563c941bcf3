package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
)

// The watchdog is a second process that aborts the daemon's FUSE connection when the daemon is killed. It then ends
// the daemon's registrations, so that other clients need not wait 30 s for its locks and names.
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
	// closedFD is a pipe to which the daemon writes when its client has closed, and so has no registrations.
	closedFD = 4
	// reportFD is the daemon's crashReport.
	reportFD = 5
	// logEnv is the environment variable with a watchedLog in JSON.
	logEnv = "EGGSFS_WATCHDOG_LOG"
	// clientEnv is the environment variable with a watchedClient in JSON.
	clientEnv = "EGGSFS_WATCHDOG_CLIENT"
	// unregisterLimit bounds the ending of registrations. After 30 s any other client can have them evicted.
	unregisterLimit = 20 * time.Second
)

// registrar is a client with registrations.
type registrar interface {
	ID() client.ClientID
	EndRegistrations(ctx context.Context, id client.ClientID) error
}

// watchedClient is what the watchdog needs to end the daemon's registrations.
type watchedClient struct {
	ID      client.ClientID
	Addrs   []string
	KeyFile string
}

// watchedLog is what the watchdog needs to write to the daemon's log.
type watchedLog struct {
	Mount string
	File  string // "": syslog
}

// watchdog is the daemon's side of the watchdog process.
type watchdog struct {
	client *watchedClient // nil: it has no registrations
	log    *slog.Logger
	logTo  *watchedLog // nil: the log is standard error, which gets the runtime's trace itself
	files  []*os.File  // abortFD, closedFD and reportFD
	closed *os.File    // the other end of closedFD; nil before start
	report crashReport
}

func (s *settings) newWatchdog(c client.API) *watchdog {
	w := &watchdog{log: s.log}
	keyFile, err := filepath.Abs(s.keyFile) // the watchdog runs in /
	if r, ok := c.(registrar); ok && err == nil && s.snapshot == "" {
		w.client = &watchedClient{r.ID(), s.addrs, keyFile}
	}
	if s.logFile != "" || !s.foreground {
		w.logTo = &watchedLog{}
	}
	if s.logFile != "" {
		w.logTo.File, _ = filepath.Abs(s.logFile) // otherwise it uses syslog
	}
	return w
}

// clientClosed tells the watchdog that there are no registrations to end.
func (w *watchdog) clientClosed() {
	if w.closed != nil {
		_, _ = w.closed.WriteString(okWord) // otherwise it only looks for them in vain
	}
}

// runWatchdog is the watchdog process. It returns its exit code.
func runWatchdog() int {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // the daemon may still be killed while it shuts down
	died := make(chan os.Signal, 1)
	signal.Notify(died, daemonDied)
	_ = os.WriteFile("/proc/self/comm", []byte(watchdogName), 0) // otherwise ps shows "exe"
	_, _ = io.WriteString(os.Stdout, okWord)
	os.Stdout.Close()
	<-died
	_, err := os.NewFile(abortFD, "abort").WriteString("1")
	if errors.Join(err, logEnd(), endRegistrations()) != nil {
		return exitFailure
	}
	return exitOK
}

// logEnd writes to the daemon's log that it has crashed or was killed, if so.
func logEnd() error {
	var to *watchedLog
	if err := json.Unmarshal([]byte(os.Getenv(logEnv)), &to); err != nil || to == nil {
		return err
	}
	log, err := (&settings{logFile: to.File}).logger()
	if err == nil {
		crashReport{os.NewFile(reportFD, "crash report")}.log(log, to.Mount)
	}
	return err
}

// endRegistrations ends those of the daemon, unless it has done so itself.
func endRegistrations() error {
	if err := unix.SetNonblock(closedFD, true); err != nil { // a stuck thread may keep the other end open
		return err
	}
	if n, _ := unix.Read(closedFD, make([]byte, 1)); n > 0 {
		return nil
	}
	var dead *watchedClient
	if err := json.Unmarshal([]byte(os.Getenv(clientEnv)), &dead); err != nil || dead == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), unregisterLimit)
	defer cancel()
	c, err := connect(ctx, client.Config{Addrs: dead.Addrs, KeyFile: dead.KeyFile})
	if err != nil {
		return err
	}
	if r, ok := c.(registrar); ok {
		err = endRepeatedly(ctx, r, dead.ID)
	}
	return errors.Join(err, c.Close())
}

// endRepeatedly ends a dead client's registrations at once, and again after one and after five seconds: a request that
// it had sent before it died may register it later. What commits later still is left to the cluster's eviction.
func endRepeatedly(ctx context.Context, r registrar, dead client.ClientID) error {
	for _, pause := range []time.Duration{0, time.Second, 4 * time.Second} {
		time.Sleep(pause)
		if err := r.EndRegistrations(ctx, dead); err != nil {
			return err
		}
	}
	return nil
}

// start returns when a watchdog is ready. It starts another one whenever that is killed. The last one exits after this
// process. abort may be nil.
func (w *watchdog) start(path string, abort *os.File) (err error) {
	if w.report, err = newCrashReport(); err != nil {
		w.log.Warn("a crash will not be logged", "err", err)
		w.logTo = nil
	}
	if w.logTo != nil {
		w.logTo.Mount = path
	}
	if abort == nil {
		if abort, err = os.OpenFile(os.DevNull, os.O_WRONLY, 0); err != nil {
			return err
		}
	}
	w.files = []*os.File{abort, nil, w.report.file}
	if w.files[1], w.closed, err = os.Pipe(); err != nil {
		return err
	}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // this thread only ever waits for the watchdog, so SIGKILL ends it
		c, err := w.spawn()
		started <- err
		if err != nil {
			return
		}
		for err == nil {
			w.log.Warn("the watchdog has exited, restarting it", "err", c.Wait())
			c, err = w.spawn()
		}
		warnNoWatchdog(w.log, err)
	}()
	return <-started
}

func (w *watchdog) spawn() (*exec.Cmd, error) {
	watched, err := json.Marshal(w.client)
	if err != nil {
		return nil, err
	}
	logTo, err := json.Marshal(w.logTo)
	if err != nil {
		return nil, err
	}
	c := exec.Command("/proc/self/exe") // an upgrade may have replaced the file
	c.Args, c.Dir, c.ExtraFiles = []string{watchdogName}, "/", w.files
	c.Env = append(os.Environ(), clientEnv+"="+string(watched), logEnv+"="+string(logTo))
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
