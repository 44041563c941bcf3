// Package procs runs nodes as processes: it starts eggsnode, waits until it is ready, and stops it.
//
// `eggs dev` starts its cluster with it, and so does the fault harness. It knows the binary from outside only: the
// file of the cluster's key, which the first node makes, and the line on standard output that begins with "ready".
package procs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Tail is how many bytes of a log are shown with an error.
const Tail = 4 << 10

// Command says what to run.
type Command struct {
	Name string // of the node, for errors: "node 2"
	Path string // of the binary
	Args []string
	Env  []string             // of the process; nil: this one's
	Log  string               // the file that standard error is appended to
	Attr *syscall.SysProcAttr // nil: none

	// Within calls start where the process is to begin, such as in a network namespace; nil: here.
	Within func(start func() error) error
}

// Process is a node that was started. Its methods may be called concurrently.
type Process struct {
	name, log string
	cmd       *exec.Cmd
	ready     chan struct{}
	done      chan struct{}
	err       error // of cmd.Wait; read it after done
	stopping  sync.Once
}

// Start starts a node and does not wait until it is ready.
func Start(c Command) (*Process, error) {
	log, err := os.OpenFile(c.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(c.Path, c.Args...)
	cmd.Stderr, cmd.Env, cmd.SysProcAttr = log, c.Env, c.Attr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if c.Within == nil {
		err = cmd.Start()
	} else {
		err = c.Within(cmd.Start)
	}
	if err != nil {
		return nil, err
	}
	p := &Process{name: c.Name, log: c.Log, cmd: cmd, ready: make(chan struct{}), done: make(chan struct{})}
	go p.watch(out)
	return p, nil
}

// watch reads the node's output until it ends.
func (p *Process) watch(out io.Reader) {
	ready := false
	for s := bufio.NewScanner(out); s.Scan(); {
		if !ready && strings.HasPrefix(s.Text(), "ready") {
			ready = true
			close(p.ready)
		}
	}
	_, _ = io.Copy(io.Discard, out) // a scanner stops at a line that is too long
	p.err = p.cmd.Wait()
	close(p.done)
}

// PID is the process's id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal. That the process has ended is no error.
func (p *Process) Signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process runs, stopped by a signal or not.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Err is how the process ended: nil while it runs, and when it exited with 0.
func (p *Process) Err() error {
	if p.Running() {
		return nil
	}
	return p.err
}

// WaitReady waits until the node has said that it is ready.
func (p *Process) WaitReady(ctx context.Context) error {
	select {
	case <-p.ready:
		return nil
	case <-p.done:
		return p.ended()
	case <-ctx.Done():
		return fmt.Errorf("%s is not ready: %w; see %s", p.name, ctx.Err(), p.log)
	}
}

// WaitKey waits until the first node of a cluster, which p is, has made the key that the others need.
func (p *Process) WaitKey(ctx context.Context, file string, limit time.Duration) error {
	late := time.After(limit)
	for {
		if _, err := os.Stat(file); err == nil {
			return nil
		}
		select {
		case <-p.done:
			return p.ended()
		case <-ctx.Done():
			return ctx.Err()
		case <-late:
			return fmt.Errorf("the first node made no key within %s; see %s", limit, p.log)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Stop asks the node to stop and returns when it has ended. One that takes longer than limit is killed: then
// stopped is false.
func (p *Process) Stop(limit time.Duration) (stopped bool) {
	p.stopping.Do(func() { p.Signal(syscall.SIGTERM) }) // a second signal would end it at once
	select {
	case <-p.done:
		return true
	case <-time.After(limit):
		p.Signal(syscall.SIGKILL)
		<-p.done
		return false
	}
}

// ErrStopped is how a node ends that was asked to stop.
var ErrStopped = errors.New("exit status 0")

// ended is the error of a node that ended though it should run, with the end of its log.
func (p *Process) ended() error {
	err := p.err
	if err == nil {
		err = ErrStopped
	}
	return fmt.Errorf("a node ended (%w); the end of %s:\n%s", err, p.log, strings.TrimSpace(LogTail(p.log)))
}

// LogTail is the end of a log, or why it cannot be read.
func LogTail(file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-Tail):])
}
