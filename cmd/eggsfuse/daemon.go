package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
)

// readyEnv tells the process in the background which descriptor its parent waits on.
const readyEnv = "EGGSFUSE_READY_FD"

// readyFD is the first descriptor that exec.Cmd hands down.
const readyFD = 3

// okWord is what the parent reads when the mount answers; anything else is why it does not.
const okWord = "ok"

// report tells the parent whether the mount answers. It is nil except in the process in the background.
var report = inherited()

type reporter struct{ w *os.File }

func inherited() *reporter {
	if os.Getenv(readyEnv) == "" {
		return nil
	}
	_ = os.Unsetenv(readyEnv)
	syscall.CloseOnExec(readyFD)
	return &reporter{os.NewFile(readyFD, "ready")}
}

// ok lets the parent end. It fails when the parent was killed, since nobody wants the mount then.
func (r *reporter) ok() error {
	if null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0); err == nil {
		_ = syscall.Dup3(int(null.Fd()), int(os.Stderr.Fd()), 0) // others may wait for the end of the parent's
		null.Close()
	}
	return r.end(okWord)
}

func (r *reporter) failed(err error) { _ = r.end(inWords(err)) }

func (r *reporter) end(text string) error {
	if r.w == nil {
		return nil
	}
	_, err := io.WriteString(r.w, text)
	r.w.Close()
	r.w = nil
	return err
}

// background starts this program again, apart from the terminal, and returns when its mount answers, or with the reason
// why it does not.
func background(args []string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	c := exec.Command(exe)
	c.Args = args
	c.Env = append(os.Environ(), fmt.Sprintf("%s=%d", readyEnv, readyFD))
	c.Stderr = os.Stderr // until it is ready
	c.ExtraFiles = []*os.File{w}
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		w.Close()
		return err
	}
	w.Close()
	signals := make(chan os.Signal, 4) // the daemon has no terminal, so Ctrl-C does not reach it
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	go func() {
		for sig := range signals {
			_ = c.Process.Signal(sig)
		}
	}()
	text, err := io.ReadAll(r)
	switch word := strings.TrimSpace(string(text)); {
	case err != nil:
		return err
	case word == okWord:
		return nil
	case word == "":
		return fmt.Errorf("the daemon exited without a message: %w", c.Wait())
	default:
		return errors.New(word)
	}
}
