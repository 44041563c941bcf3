package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Exit is how a program ended.
type Exit struct {
	Code   int // -1 if a signal ended it
	Output string
}

// Expect fails unless the program ended with the code and printed the text.
func (e Exit) Expect(code int, text string) error {
	if e.Code == code && strings.Contains(e.Output, text) {
		return nil
	}
	return fmt.Errorf("want exit code %d and %q, got exit code %d and: %s", code, text, e.Code,
		bytes.TrimSpace(tail([]byte(e.Output))))
}

// exitOf returns the Exit for the error of exec.Cmd.Wait, or that error if it has no exit code.
func exitOf(err error, output string) (Exit, error) {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return Exit{exit.ExitCode(), output}, nil
	}
	return Exit{0, output}, err
}

// Run runs one of the binaries on the node's machine, that is in its network namespace, and waits until it ends.
func (n *Node) Run(ctx context.Context, program string, args ...string) (Exit, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(n.Bin, program), args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Env, cmd.WaitDelay = &out, &out, n.c.env(), time.Second
	err := n.within(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	return exitOf(err, out.String())
}

// Settings returns the node's usual flags, without --join.
func (n *Node) Settings() []string { return slices.Concat(n.addressFlags(), n.Args) }

// StartOnce starts the node with these flags in place of its usual ones. Later starts are not affected.
func (n *Node) StartOnce(flags ...string) error {
	return n.start(func() ([]string, error) { return slices.Concat(flags, n.own), nil })
}

// WaitExit waits until the node ends by itself. The output is what it has logged since its last start.
func (n *Node) WaitExit(ctx context.Context) (Exit, error) {
	p := n.process.Load()
	if p == nil {
		return Exit{}, fmt.Errorf("%s was never started", n.Name())
	}
	select {
	case <-p.Done():
		return exitOf(p.Err(), n.LastLog())
	case <-ctx.Done():
		return Exit{}, fmt.Errorf("%s is still running: %w; see %s", n.Name(), ctx.Err(), n.Log())
	}
}

// LastLog returns what the node has logged since its last start, or why the log can't be read.
func (n *Node) LastLog() string {
	b, err := os.ReadFile(n.Log())
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, bytes.LastIndex(b, []byte(startLine))):])
}
