package tutorial

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// step is a command of the page with its output. Without a command, the output is that of the first terminal.
type step struct{ command, output string }

var (
	codeBlock   = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	commandStep = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.*)\n((?:(?:[^$\n].*)?\n)*)`)
	prompt      = regexp.MustCompile(`(?m)^ *\$ `)
)

// readSteps fails if the page has a block or a command that the test would leave out.
func readSteps(t *testing.T) []step {
	t.Helper()
	page, err := os.ReadFile("../../docs/tutorial.md")
	require.NoError(t, err)
	var steps []step
	commands := 0
	for _, block := range codeBlock.FindAllStringSubmatch(string(page), -1) {
		language, text := block[1], block[2]
		if language == "text" {
			steps = append(steps, step{output: text})
			continue
		}
		if language != "console" || commandStep.ReplaceAllString(text, "") != "" {
			t.Fatalf("cannot run this block:\n%s", block[0])
		}
		for _, m := range commandStep.FindAllStringSubmatch(text, -1) {
			steps = append(steps, step{command: m[1], output: m[2]})
			commands++
		}
	}
	if prompts := len(prompt.FindAll(page, -1)); commands == 0 || commands != prompts {
		t.Fatalf("the page has %d commands, and %d of them are in console blocks", prompts, commands)
	}
	return steps
}

// TestTutorial checks that each command of docs/tutorial.md prints what the page shows.
func TestTutorial(t *testing.T) {
	needs.Programs(t, "curl")
	s := newSessionWithoutPrograms(t)
	for _, step := range readSteps(t) {
		switch {
		case step.command == "":
			s.await(step.output)
		case step.command == "make cluster":
			s.startDev(s.build("cluster"), step.output)
		case strings.HasPrefix(step.command, "make "):
			s.build(strings.TrimPrefix(step.command, "make "))
		case strings.HasPrefix(step.command, "bin/eggs dev "):
			s.startDev(step.command, step.output)
		case step.command == "eggs status":
			wait.NoError(t, "the status", func() error { return s.try(step.command, step.output) })
		default:
			s.expect(step.command, step.output)
		}
	}
}
