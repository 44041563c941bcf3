// Package quoted checks the command lines in the messages and help texts of all programs against the commands of the
// program that they call.
//
// The command and its flags must always exist. A line must also be complete, which means that its arguments pass the
// command's own check, with placeholders in capitals for those that the message can't know. Only a line that merely
// names a command may lack them:
//
//   - one in the prose of a help text, unless it follows the word "run";
//   - a string that has nothing but a command and flags, such as the operation of an error;
//   - one that is listed in mentions.
package quoted

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/require"
)

// mentions are the phrases of messages that name a command, and don't tell the user to run it.
var mentions = []string{
	"'eggs mirror run' is active",
	"'eggs mirror run' is running",
	"Let `eggs mirror run` finish",
	"'eggs mirror follow' has not finished",
	"'eggs mirror promote' has not finished",
	"which `eggs mirror promote --force` does not need",
	"check that 'eggs store copy' runs",
	"until fsync(2) or `eggs sync` has reported",
	"or after 'eggs gc --now'.",
	`HOST:PORT for Prometheus and "eggs top --mount"`,
	"and exit; see 'eggs restore'",
	"and exit; see 'eggs backup'",
	"eggs fsck checkpoint 1",
	"health as in eggs status",
	"see eggsfuse --spill-dir and --spill-max",
	"for eggsfuse --allow-other",
	// Replicas store the texts of these refusals, so all releases must have the same.
	"is the root of a volume: use 'eggs volume remove'",
	"with a current 'eggs rewrite'",
}

// Check checks all lines that call a program. newRoot returns its command tree, with no flag set.
func Check(t *testing.T, newRoot func() *cobra.Command) {
	t.Helper()
	root := newRoot()
	program := root.Name()
	texts, err := textsOf(repository, program)
	require.NoError(t, err)
	seen := 0
	for _, text := range texts {
		for _, l := range linesIn(text, root) {
			seen++
			if err := l.check(newRoot()); err != nil {
				t.Errorf("%s: '%s %s': %v", text.where, program, strings.Join(l.words, " "), err)
			}
		}
	}
	if seen == 0 {
		t.Errorf("no text calls %s: the search is broken", program)
	}
}

// line is a command line in a text.
type line struct {
	words     []string // after the program
	isMention bool
}

var (
	// unquotedEnd ends a line that has no quotes.
	unquotedEnd = regexp.MustCompile(`\n|  | [|&<>#(]|[;)]|\b[.,](\s|$)`)
	// examplePrefix is what precedes a line in an example, from the start of its row.
	examplePrefix = regexp.MustCompile(`(^|\n)  (\d  |until |.*(&&|\|) )?$`)
	runPrefix     = regexp.MustCompile(`\b[Rr]un\s.$`)
	shellWord     = regexp.MustCompile(`('[^']*'|"[^"]*"|\S)+`)
)

// linesIn returns the lines of a text that call a program.
func linesIn(t text, root *cobra.Command) (all []line) {
	for _, at := range regexp.MustCompile(`(?:^|[^\w./-])(`+root.Name()+`)\s`).FindAllStringSubmatchIndex(t.value, -1) {
		before, rest := t.value[:at[2]], t.value[at[3]:]
		quote := before[max(len(before)-1, 0):]
		isQuoted, isExample := strings.ContainsAny(quote, "'`\""), examplePrefix.MatchString(before)
		if isQuoted {
			rest, _, _ = strings.Cut(rest, quote)
		} else {
			rest = unquotedEnd.Split(strings.ReplaceAll(rest, "\\\n", ""), 2)[0]
		}
		l := line{words: shellWord.FindAllString(rest, -1)}
		if len(l.words) == 0 {
			continue
		}
		cmd, others := find(root, l.words)
		if isProse := cmd == root && !isFlag(l.words[0]); isProse && !isQuoted && !isExample {
			continue
		}
		isName := before == "" && !slices.ContainsFunc(others, func(w string) bool { return !isFlag(w) })
		isDescribed := t.isHelp && !isExample && !runPrefix.MatchString(before)
		l.isMention = isName || isDescribed || isListed(t.value, at[2])
		all = append(all, l)
	}
	return all
}

// isListed reports whether a position of a text is within one of the mentions.
func isListed(text string, at int) bool {
	return slices.ContainsFunc(mentions, func(phrase string) bool {
		start := strings.Index(text, phrase)
		return start >= 0 && start <= at && at < start+len(phrase)
	})
}

func isFlag(word string) bool { return len(word) > 1 && word[0] == '-' }

// find returns the command that the first words name, and the other words.
func find(cmd *cobra.Command, words []string) (*cobra.Command, []string) {
	if len(words) > 2 && cmd.PersistentFlags().Lookup(strings.TrimPrefix(words[0], "--")) != nil && isFlag(words[0]) {
		sub, others := find(cmd, words[2:]) // a flag of all commands, with its value
		return sub, slices.Concat(words[:2], others)
	}
	for _, sub := range cmd.Commands() {
		if len(words) > 0 && sub.Name() == words[0] {
			return find(sub, words[1:])
		}
	}
	return cmd, words
}

// check returns why a program would refuse the line.
func (l line) check(root *cobra.Command) error {
	words := l.words
	if words[0] == "help" {
		words, l.isMention = words[1:], true
	}
	cmd, words := find(root, words)
	isGroup := cmd.HasSubCommands() && (cmd != root || !cmd.Runnable() || l.isMention)
	if isGroup && len(words) > 0 && !isFlag(words[0]) && words[0] != variable {
		return fmt.Errorf("there is no command %s", words[0])
	}
	args, err := l.parseFlags(cmd, words)
	if err != nil || l.isMention || cmd.Flags().Changed("help") || cmd.Flags().Changed("version") {
		return err
	}
	if !cmd.Runnable() {
		return fmt.Errorf("%s needs a subcommand", cmd.Name())
	}
	if err := cmd.ValidateRequiredFlags(); err != nil {
		return err
	}
	if err := cmd.ValidateArgs(args); err != nil && !aboutVariable.MatchString(err.Error()) {
		return err
	}
	return nil
}

// aboutVariable matches an error about a flag's value that only the running program knows.
var aboutVariable = regexp.MustCompile(`^--\S+ ` + variable + `:`)

var placeholder = regexp.MustCompile(`\b[A-Z]+\b|` + variable + `|…|\$`)

// parseFlags sets the flags among some words, and returns the others. Unlike cobra, it accepts placeholders as values.
func (l line) parseFlags(cmd *cobra.Command, words []string) (args []string, _ error) {
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	flags := cmd.Flags()
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		if word == "--" {
			return append(args, words...), nil
		}
		if !isFlag(word) {
			args = append(args, word)
			continue
		}
		if cmd.DisableFlagParsing { // only its help lists its flags
			if !strings.Contains(cmd.Long+cmd.UsageString(), word) {
				return nil, fmt.Errorf("there is no flag %s", word)
			}
			continue
		}
		name, value, hasValue := strings.Cut(word, "=")
		flag := flags.Lookup(strings.TrimPrefix(name, "--"))
		if !strings.HasPrefix(name, "--") {
			for _, letter := range name[1:] {
				if flag = flags.ShorthandLookup(string(letter)); flag == nil {
					break
				}
			}
		}
		switch {
		case flag == nil:
			return nil, fmt.Errorf("there is no flag %s", name)
		case l.isMention:
			continue
		case hasValue:
		case flag.NoOptDefVal != "":
			value = flag.NoOptDefVal
		case len(words) == 0:
			return nil, fmt.Errorf("%s needs a value", name)
		default:
			value, words = words[0], words[1:]
		}
		if err := flags.Set(flag.Name, strings.Trim(value, `'"`)); err != nil && !placeholder.MatchString(value) {
			return nil, err
		}
		flag.Changed = true
	}
	return args, nil
}
