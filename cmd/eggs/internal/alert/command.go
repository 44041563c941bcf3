package alert

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"eggsfs/internal/display"
)

// commandTimeout ends a command that hangs before the next check is due.
const commandTimeout = 2 * time.Minute

// Run runs a shell command with a message on its standard input. An error omits the command, which may contain a token.
func Run(ctx context.Context, command, message string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, commandTimeout,
		fmt.Errorf("it did not end within %s", display.Age(commandTimeout)))
	defer cancel()
	// A line may begin with a name that a user chose; some versions of mail(1) execute one that begins with a tilde.
	var text strings.Builder
	if _, err := io.WriteString(display.NewWriter(&text), strings.ReplaceAll(message, "\n~", "\n ~")); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Stdin = strings.NewReader(text.String())
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr // no pipes, since a mailer may go on in the background
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = commandTimeout
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the notification command failed: %w", cmp.Or(context.Cause(ctx), err))
	}
	return nil
}
