package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"eggsfs/internal/display"
)

var errDeclined = errors.New("not confirmed: nothing was changed")

// WithYesFlag adds --yes to a command that can remove protection.
func (o *Options) WithYesFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVarP(&o.Yes, "yes", "y", false, "do not ask on a terminal before protection is removed")
	return cmd
}

// Unprotect makes a change. losses has a sentence for each protection that it removes. A user at a terminal has to
// confirm them first. Otherwise they are printed once the change is made, even with --quiet.
func (o *Options) Unprotect(ctx context.Context, losses []string, change func() error) error {
	asks := o.Asks()
	if err := o.ConfirmLosses(ctx, losses...); err != nil {
		return err
	}
	err := change()
	if err == nil && !asks {
		o.printLosses(losses)
	}
	return err
}

// ConfirmLosses lets a user at a terminal confirm some losses. In a script it does nothing.
func (o *Options) ConfirmLosses(ctx context.Context, losses ...string) error {
	if len(losses) == 0 || !o.Asks() {
		return nil
	}
	o.printLosses(losses)
	agreed, err := AskYesNo(ctx, "Continue?")
	if err == nil && !agreed {
		return errDeclined
	}
	return err
}

func (o *Options) printLosses(losses []string) {
	for _, loss := range losses {
		o.Warn("%s", loss)
	}
}

// Asks reports whether a question is wanted, and whether somebody can see and answer it. The kernel would stop a
// background job that reads its terminal.
func (o *Options) Asks() bool {
	in := int(os.Stdin.Fd())
	if o.Yes || !term.IsTerminal(in) || !term.IsTerminal(int(os.Stderr.Fd())) {
		return false
	}
	foreground, err := unix.IoctlGetUint32(in, unix.TIOCGPGRP) // fails unless it is the controlling terminal
	if err != nil {
		return true
	}
	return int(foreground) == unix.Getpgrp() && wasTyped()
}

// wasTyped tells a command that a user has typed from one of a script, which must not stop for a question. An
// interactive shell makes each command the leader of a process group.
func wasTyped() bool {
	leader := unix.Getpgrp()
	if leader != os.Getppid() {
		return leader == os.Getpid()
	}
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", leader)) // an unknown parent counts as a script
	return slices.Contains([]string{"sudo", "doas", "runuser"}, strings.TrimSpace(string(name)))
}

// AskYesNo reports whether the user answers a question with yes.
func AskYesNo(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(os.Stderr, question, " [y/N] ")
	answer, err := OrInterrupted(ctx, func() (string, error) { return bufio.NewReader(os.Stdin).ReadString('\n') })
	if err != nil {
		fmt.Fprintln(os.Stderr)
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			return false, nil
		}
		return false, fmt.Errorf("read the answer: %w", err)
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes", nil
}

// DurationInWords spells out the units, so that a user who has taken 6m for six months notices it.
func DurationInWords(d time.Duration) string {
	var words []string
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}} {
		if d >= unit.length {
			words = append(words, display.Count(int64(d/unit.length), unit.name))
			d %= unit.length
		}
	}
	if len(words) == 0 {
		return fmt.Sprintf("%g seconds", d.Seconds())
	}
	return strings.Join(words, " ")
}

// OrInterrupted returns what do returns, or the context's error as soon as the context ends. It is for reads of a pipe,
// which can't be canceled. The command ends then, so it does not matter that do goes on.
func OrInterrupted[T any](ctx context.Context, do func() (T, error)) (T, error) {
	type result struct {
		v   T
		err error
	}
	done := make(chan result, 1)
	go func() {
		v, err := do()
		done <- result{v, err}
	}()
	select {
	case r := <-done:
		return r.v, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}
