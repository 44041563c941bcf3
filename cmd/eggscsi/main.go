// Command eggscsi is the CSI driver, with which Kubernetes creates and mounts EggsFS volumes. Each subcommand is one
// container of the Helm chart.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/eggs"
	"eggsfs/internal/coredump"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/flaghelp"
)

const (
	exitOK      = 0
	exitFailure = 1
	exitUsage   = 2

	exitCodes = "Exit codes: 0 ok, 1 failure, 2 usage."

	kubeletDir      = "/var/lib/kubelet"
	defaultStateDir = kubeletDir + "/plugins/" + plugin.Name
	defaultPort     = "3447"
)

// usageError is a mistake on the command line.
type usageError struct{ error }

func main() {
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may end first
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	os.Exit(run(ctx, os.Args[1:]))
}

func run(ctx context.Context, args []string) int {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	parsed := false
	root := &cobra.Command{
		Use: "eggscsi", Short: "the CSI driver of EggsFS", Version: eggs.BuildVersion,
		Long: `eggscsi lets Kubernetes create and mount EggsFS volumes. The Helm chart runs its commands.

` + exitCodes,
		SilenceUsage: true, SilenceErrors: true, CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmd.ValidateRequiredFlags(); err != nil {
				return err
			}
			parsed = true
			return coredump.Disable() // the memory holds keys
		},
	}
	root.AddCommand(controllerCommand(log), nodeCommand(log), mounterCommand(log), probeCommand())
	flaghelp.OmitSwitchValues(root)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	fmt.Fprintln(display.Stderr, "eggscsi:", display.ErrorText(err))
	if !parsed || errors.As(err, new(usageError)) {
		fmt.Fprintln(display.Stderr, "Try 'eggscsi --help'.")
		return exitUsage
	}
	return exitFailure
}

// parseCluster reads --cluster.
func parseCluster(list string) (addrs []string, err error) {
	for addr := range strings.SplitSeq(list, ",") {
		addr = strings.TrimSpace(addr)
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			host, port = strings.Trim(addr, "[]"), defaultPort
		}
		_, err = strconv.ParseUint(port, 10, 16)
		if err != nil || host == "" || strings.ContainsAny(host, ":/ ") && net.ParseIP(host) == nil {
			return nil, usageError{fmt.Errorf("--cluster: %q is not HOST[:PORT]", addr)}
		}
		addrs = append(addrs, net.JoinHostPort(host, port))
	}
	return addrs, nil
}
