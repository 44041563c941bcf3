// Command eggs is the command line of EggsFS, for users and operators. Each command has its file here. Data goes to
// standard output, messages to standard error.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/aliases"
)

// Exit codes, as in the help.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitUnreachable = 4
	exitPermission  = 5
	exitPartly      = 6
)

const exitCodes = `Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 cluster unreachable or
timed out, 5 permission, 6 partly done.`

// usageError is a mistake on the command line.
type usageError struct{ error }

// helpError is a usage error together with the command line that prints the help of its command.
type helpError struct {
	error
	help string
}

// partlyError holds the errors of some of many things. The others succeeded.
type partlyError struct{ error }

// codeError is an exit code of a command's own. Everything about it is printed already.
type codeError struct{ code int }

func (e codeError) Error() string { return "" }

func main() {
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as nohup(1) has it
		ends = append(ends, syscall.SIGHUP)
		// A terminal that closes sends two, so a second one must not end the process.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), ends...)
	context.AfterFunc(ctx, stop) // the second signal ends the process at once
	os.Exit(report(execute(ctx, os.Args[1:])))
}

// report prints an error and returns its exit code.
func report(err error) int {
	if err == nil {
		return exitOK
	}
	if hinted, ok := err.(hintedError); ok {
		code := report(hinted.error)
		for _, hint := range hinted.hints {
			fmt.Fprintln(display.Stderr, "eggs:", hint)
		}
		return code
	}
	if code, ok := errors.AsType[codeError](err); ok {
		return code.code
	}
	if usage, ok := err.(helpError); ok {
		fmt.Fprintf(display.Stderr, "eggs: %s\nTry '%s'.\n", userMessage(usage.error), usage.help)
		return exitUsage
	}
	fmt.Fprintln(display.Stderr, "eggs:", userMessage(err))
	return exitCode(err)
}

func exitCode(err error) int {
	var partly partlyError
	switch {
	case isUsage(err):
		return exitUsage
	case errors.As(err, &partly):
		return exitPartly
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist:
		return exitNotFound
	case eggs.Unavailable, eggs.Timeout, eggs.Indeterminate, eggs.NotLeader:
		return exitUnreachable
	case eggs.Permission, eggs.WrongCluster, eggs.Version:
		return exitPermission
	}
	return exitFailure
}

func newRoot(o *options) *cobra.Command {
	root := &cobra.Command{
		Use:   "eggs COMMAND",
		Short: "command-line client for the EggsFS distributed file system",
		Long: `eggs accesses the files of an EggsFS cluster (ls, put, get, …) and administers the
cluster (status, gc, …). An absolute path is a path in the cluster, without a mount point.
A relative path is a path on a mount of that cluster.

` + keylessHelp + "\n\n" + settingsHelp + "\n\n" + exitCodes,
		Example: `  eggs dev --nodes 3 --mount /tmp/mnt     run a local cluster until Ctrl-C
  eggs put big.tar /data/big.tar
  eggs ls -l /data
  eggs status`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       eggs.BuildVersion,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("json") && !o.json() {
				if err := refuseFlags(cmd, "with --json", "output"); err != nil {
					return err
				}
			}
			if o.command = topLevel(cmd); !usesSettings(o.command) {
				return nil
			}
			if o.command.Name() == "status" && !asksForKey(cmd) {
				o.avoidSilentHome()
			}
			return o.applySettings(cmd.Flags().Changed)
		},
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	o.addFlags(root.PersistentFlags())
	groups := []*cobra.Group{
		{ID: "files", Title: "Files:"},
		{ID: "monitor", Title: "Monitoring:"},
		{ID: "admin", Title: "Administration:"},
		{ID: "tools", Title: "Tools:"},
	}
	root.AddGroup(groups...)
	for id, cmds := range map[string][]*cobra.Command{
		"files": fileCommands(o), "monitor": monitorCommands(o), "admin": adminCommands(o), "tools": toolCommands(o),
	} {
		for _, c := range cmds {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	aliases.Add(root)
	o.resolveFirst(root)
	root.SetHelpCommandGroupID("tools")
	root.SetCompletionCommandGroupID("tools")
	return root
}

// usesSettings reports whether the settings file is read before a command below the root runs. One that parses its own
// flags reads it afterwards, and the help must work with a broken file.
func usesSettings(cmd *cobra.Command) bool {
	return !cmd.DisableFlagParsing && !slices.Contains([]string{"help", "completion", "version"}, cmd.Name())
}

// args is a check of cobra's for positional arguments, with the exit code for usage.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil {
			return usageError{fmt.Errorf("%s: %w", cmd.Name(), err)}
		}
		return nil
	}
}
