package alert

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestMessages: each step is a check, five minutes after the last. It lists the problems, and after ">" the expected
// message. "?" is an unreachable cluster, "fail" a command that fails, and a duration moves the clock.
func TestMessages(t *testing.T) {
	for name, steps := range map[string]string{
		"a healthy cluster is quiet":      "| | 25h",
		"a short problem is quiet":        "a | | a | |",
		"one message for each change":     "a | a > new: a | a | a b | a b > new: b still: a | | > gone: a gone: b | 25h",
		"none for a changing count":       "a1 | a2 > new: a2 | a3 | a4",
		"a short recovery is quiet":       "a | a > new: a | | a | a",
		"a daily reminder":                "a | a > new: a | 23h a | 1h a > still: a | a",
		"a clock that was far ahead":      "a | a > new: a | -900h a > still: a | a",
		"a failed command is retried":     "a | fail a > new: a | a > new: a | | fail > gone: a | > gone: a |",
		"flapping hides no other problem": "a b | a > new: a | a b | a",
		"changing symptoms are reported":  "a | b > new: b",
		"an outage resolves nothing":      "a | a > new: a | ? | ? > new: ? still: a | ? | a | a > gone: ? still: a",
	} {
		file, now := t.TempDir()+"/state", time.Unix(1e9, 0)
		for i, step := range strings.Split(steps, "|") {
			words, want, _ := strings.Cut(step, ">")
			c := Check{Time: now.Add(5 * time.Minute), Partial: strings.Contains(words, "?")}
			var failure error
			for word := range strings.FieldsSeq(words) {
				switch d, err := time.ParseDuration(word); {
				case err == nil:
					c.Time = c.Time.Add(d)
				case word == "fail":
					failure = errors.New("no mail")
				default:
					c.Problems = append(c.Problems, &wire.Problem{Code: "code", Subject: word[:1], What: word})
				}
			}
			now = c.Time
			got := ""
			err := Notify(c, file, func(message string) error {
				got = strings.ReplaceAll(strings.Join(strings.Fields(message), " "), "no longer reported", "gone")
				return failure
			})
			if got != strings.TrimSpace(want) || !errors.Is(err, failure) {
				t.Errorf("%s, step %d: sent %q, error %v; want %q", name, i, got, err, want)
			}
		}
	}
}

// TestUnusableState: problems are still reported, and a file of something else is not replaced.
func TestUnusableState(t *testing.T) {
	dir := t.TempDir()
	const other = `{"name": "x"}`
	require.NoError(t, os.WriteFile(dir+"/other", []byte(other), 0o600))
	for _, file := range []string{dir + "/missing/state", dir + "/other", dir} {
		got := ""
		err := Notify(Check{Problems: []*wire.Problem{{What: "a\nb"}}}, file, func(m string) error { got = m; return nil })
		if err == nil || !strings.HasPrefix(got, `new: a\nb`) || !strings.Contains(got, file) {
			t.Errorf("%s: sent %q, error %v", file, got, err)
		}
	}
	if b, _ := os.ReadFile(dir + "/other"); string(b) != other {
		t.Errorf("the other file now has %q", b)
	}
}

// TestRun: names in a message stay text for the shell, the terminal and mail(1).
func TestRun(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Run(t.Context(), "cat >out", "$(exit 1)\x1b\n~name\n"))
	if b, _ := os.ReadFile("out"); string(b) != "$(exit 1)\\033\n ~name\n" {
		t.Errorf("the command read %q", b)
	}
	if err := Run(t.Context(), "exit 3 # token", ""); fmt.Sprint(err) != "the notification command failed: exit status 3" {
		t.Errorf("a failing command: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := Run(ctx, "sleep 999 | cat", ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a hanging command: %v", err)
	}
}
