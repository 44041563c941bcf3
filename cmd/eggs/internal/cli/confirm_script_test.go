package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"eggsfs/cmd/eggs/internal/clitest"
)

// TestScriptOnTerminalIsNotAsked: a script that was written for an earlier release has no --yes.
func TestScriptOnTerminalIsNotAsked(t *testing.T) {
	const child = "EGGS_TEST_ASKS"
	if os.Getenv(child) != "" {
		fmt.Println("asks:", new(Options).Asks())
		return
	}
	// With job control, which is the flag m, the shell runs a command as if it was typed.
	for flags, want := range map[string]string{"-c": "asks: false", "-mc": "asks: true"} {
		_, tty := clitest.Terminal(t)
		c := exec.Command("sh", flags, `"$0" -test.run="$1"; true`, os.Args[0], t.Name())
		c.Env = append(os.Environ(), child+"=1")
		c.Stdin, c.Stderr = tty, tty
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if out, err := c.Output(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("sh %s: %q, %v; want %q", flags, out, err, want)
		}
	}
}
