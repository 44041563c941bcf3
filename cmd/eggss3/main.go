// Command eggss3 lets S3's clients use EggsFS. It reads its flags, connects to the cluster, and answers until a signal
// comes. `eggss3 user` manages the accounts.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/eggs"
	"eggsfs/internal/coredump"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/aliases"
	"eggsfs/internal/settings/flaghelp"
)

// Exit codes, as the help says them.
const (
	exitOK          = 0
	exitFailure     = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitUnreachable = 4
	exitPermission  = 5
)

const exitCodes = `Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 cluster unreachable or
timed out, 5 permission.`

// usageError is a mistake on the command line, or in the file of settings.
type usageError struct{ error }

// lookupError is a failure of the machine's name service, and not of the cluster.
type lookupError struct{ error }

func (e lookupError) Unwrap() error { return e.error }

func main() {
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may end first
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // the second signal ends the process at once
	os.Exit(report(newRoot().ExecuteContext(ctx)))
}

// report prints an error and returns its exit code.
func report(err error) int {
	if err == nil {
		return exitOK
	}
	fmt.Fprintln(display.Stderr, "eggss3:", withAdvice(err))
	if _, ok := errors.AsType[usageError](err); ok {
		fmt.Fprintln(display.Stderr, "Try 'eggss3 --help'.")
		return exitUsage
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

// withAdvice adds advice to the most common errors.
func withAdvice(err error) string {
	text := display.ErrorText(err)
	if errors.As(err, new(lookupError)) {
		return text + "\nWhere 'id' can't look the user up, give --uid, --gid and --groups too."
	}
	switch eggs.KindOf(err) {
	case eggs.Unavailable, eggs.Timeout:
		return text + "\nIs a node running there? Addresses are HOST:PORT of any nodes of the cluster.\n" +
			"Name them with --cluster, EGGS_CLUSTER, or 'cluster:' in " + systemFile + "."
	case eggs.Permission:
		return text + "\nIs this the cluster's key? The first node made it: DATA/cluster.key."
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return text + "\nAnother program listens there; --listen and --http choose other addresses."
	}
	return text
}

func newRoot() *cobra.Command {
	s := &settings{}
	root := &cobra.Command{
		Use:               "eggss3 [flags] [ADDR[,ADDR…]]",
		Short:             "S3 gateway for EggsFS",
		Long:              long,
		Example:           example,
		Version:           eggs.BuildVersion,
		Args:              args(cobra.MaximumNArgs(1)),
		SilenceUsage:      true,
		SilenceErrors:     true,
		PersistentPreRunE: func(*cobra.Command, []string) error { return coredump.Disable() },
		RunE: func(cmd *cobra.Command, a []string) error {
			if len(a) > 0 {
				if err := cmd.Flags().Set("cluster", a[0]); err != nil {
					return usageError{fmt.Errorf("%s: %w", a[0], err)}
				}
			}
			if err := s.read(cmd); err != nil {
				return usageError{err}
			}
			if err := s.check(); err != nil {
				return usageError{err}
			}
			return s.serve(cmd.Context())
		},
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	s.addFlags(root)
	root.AddCommand(userCommand(s), bucketCommand(s))
	aliases.Add(root)
	flaghelp.OmitSwitchValues(root)
	return root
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
