package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// execute runs a command line. Where cobra would print the help and succeed although the line asks for something else,
// it returns a usage error. It also fails if a write to standard output has failed.
func execute(ctx context.Context, line []string) error {
	o := &options{}
	root := newRoot(o)
	root.SetArgs(line)
	root.SetOut(stdout)
	var refused error
	printHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, line []string) {
		if refused = checkHelp(cmd, line); refused == nil {
			printHelp(cmd, line)
		}
	})
	root.InitDefaultHelpCmd()
	for _, cmd := range root.Commands() {
		if cmd.Name() == "help" {
			cmd.Args = args(checkTopic)
		}
	}
	accepted, prepare := false, root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, a []string) error {
		accepted = true
		return prepare(cmd, a)
	}
	cmd, err := root.ExecuteContextC(ctx)
	switch {
	case err != nil && !accepted && stdout.err == nil:
		if cmd == root && len(line) > 0 && guesses[line[0]] != "" {
			err = unknownCommand(root, line[0])
		}
		err = usageError{err} // cobra refused the line, as it does for an unknown command
	case err == nil && refused != nil:
		err = usageError{refused}
	case err == nil:
		err = stdout.err
	}
	if _, hinted := err.(hintedError); isUsage(err) && !hinted {
		err = helpError{err, helpLine(cmd)}
	}
	return o.withMountHints(err)
}

// helpLine returns the command line that prints the help of a command, such as "eggs help disk retire".
func helpLine(cmd *cobra.Command) string {
	if cmd.Name() == "help" {
		cmd = cmd.Root()
	}
	return "eggs help" + strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name())
}

// checkHelp fails if the help is not what a command line asks for. -h asks for it only when the command has no
// arguments and none of its own flags: in "chown -h" it is meant as in the system's command.
func checkHelp(cmd *cobra.Command, line []string) error {
	flags := cmd.Flags()
	if !cmd.Runnable() && flags.NArg() > 0 {
		return unknownCommand(cmd, flags.Arg(0))
	}
	if !flags.Changed("help") || slices.Contains(line, "--help") || slices.Contains(line, "-help") {
		return nil
	}
	if givenAlone(cmd, "help") {
		return nil
	}
	return fmt.Errorf("%s: -h is not supported with arguments or other flags; --help prints the help", cmd.Name())
}

// givenAlone reports whether a flag is given, without arguments or other flags of the command.
func givenAlone(cmd *cobra.Command, name string) bool {
	alone := cmd.Flags().NArg() == 0
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { alone = alone && f.Changed == (f.Name == name) })
	return alone
}

// humanFlag is the flag -h of ls(1), du(1) and df(1).
const humanFlag = "human-readable"

// addHumanFlag makes -h mean humanFlag instead of --help.
func addHumanFlag(cmd *cobra.Command, human *bool, usage string) {
	cmd.Flags().BoolVarP(human, humanFlag, "h", false, usage)
	cmd.Flags().Bool("help", false, "help for "+cmd.Name())
}

// checkHumanFlag asks for the help if -h is given alone, as it does for other commands. JSON has exact sizes only.
func (o *options) checkHumanFlag(cmd *cobra.Command) error {
	if givenAlone(cmd, humanFlag) {
		return pflag.ErrHelp
	}
	if o.json() {
		return refuseFlags(cmd, "with -o json", humanFlag)
	}
	return nil
}

// checkTopic fails if the arguments of "eggs help" do not name a command.
func checkTopic(help *cobra.Command, words []string) error {
	cmd, rest, err := help.Root().Find(words)
	if err == nil && len(rest) > 0 && !cmd.Runnable() {
		return unknownCommand(cmd, rest[0])
	}
	return err
}

// refuseFlags fails if one of the named flags is given. It is for flags that would have no effect; when says when.
func refuseFlags(cmd *cobra.Command, when string, names ...string) error {
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return usageError{fmt.Errorf("%s: --%s is not supported %s", cmd.Name(), name, when)}
		}
	}
	return nil
}

// targetFlag is a string that selects what a command works on. It refuses "", which a script passes when its variable
// is not set, and with which the command would work on something else. It also refuses a second value, which would
// replace the first.
type targetFlag string

func (f *targetFlag) Type() string   { return "string" }
func (f *targetFlag) String() string { return string(*f) }

func (f *targetFlag) Set(text string) error {
	if text == "" {
		return errors.New("must not be empty")
	}
	if *f != "" {
		return errors.New("the flag may be given only once")
	}
	*f = targetFlag(text)
	return nil
}
