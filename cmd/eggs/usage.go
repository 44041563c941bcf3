package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// execute runs a command line. Where cobra would print the help and succeed although the line asks for something else,
// it returns a usage error. It also fails if a write to standard output has failed.
func execute(ctx context.Context, line []string) error {
	o := &cli.Options{}
	root := newRoot(o)
	root.SetArgs(line)
	root.SetOut(cli.Stdout)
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
			cmd.Args = cli.Args(checkTopic)
		}
	}
	accepted, prepare := false, root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, a []string) error {
		accepted = true
		return prepare(cmd, a)
	}
	cmd, err := root.ExecuteContextC(ctx)
	switch {
	case err != nil && !accepted && cli.Stdout.Err == nil:
		if cmd == root && len(line) > 0 && guesses[line[0]] != "" {
			err = unknownCommand(root, line[0])
		}
		err = cli.Usage(err) // cobra refused the line, as it does for an unknown command
	case err == nil && refused != nil:
		err = cli.Usage(refused)
	case err == nil:
		err = cli.Stdout.Err
	}
	return o.WithMountHints(cli.WithHelp(err, helpLine(cmd)))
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
	if cli.GivenAlone(cmd, "help") {
		return nil
	}
	return fmt.Errorf("%s: -h is not supported with arguments or other flags; --help prints the help", cmd.Name())
}

// checkTopic fails if the arguments of "eggs help" do not name a command.
func checkTopic(help *cobra.Command, words []string) error {
	cmd, rest, err := help.Root().Find(words)
	if err == nil && len(rest) > 0 && !cmd.Runnable() {
		return unknownCommand(cmd, rest[0])
	}
	return err
}
