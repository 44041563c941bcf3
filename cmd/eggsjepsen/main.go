// Command eggsjepsen runs clusters of the real binaries, injects faults, and checks the clients' history.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/flaghelp"
)

// Exit codes, as documented in the help.
const (
	exitOK     = 0
	exitFailed = 1
	exitCould  = 2
)

// errFailed means that a run completed and failed. The reasons are already printed.
var errFailed = errors.New("failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := newRoot().ExecuteContext(ctx)
	code := exitOK
	switch {
	case errors.Is(err, errFailed):
		code = exitFailed
	case err != nil:
		fmt.Fprintln(display.Stderr, "eggsjepsen:", err)
		code = exitCould
	}
	stop()
	os.Exit(code)
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use: "eggsjepsen", Short: "run EggsFS under fault injection and check the client history",
		Long: `eggsjepsen starts a cluster of the real binaries, each node on its own address (network
namespaces when root, otherwise loopback), runs client workloads while it injects faults,
heals the cluster, and checks the recorded history. The report is DIR/report.html.
'eggsjepsen run --cluster' checks an existing cluster instead, while you pull cables and plugs.

Exit codes: 0 all passed, 1 something failed, 2 it could not run.`,
		Version: eggs.BuildVersion, SilenceUsage: true, SilenceErrors: true,
	}
	root.AddCommand(runCommand(), verifyCommand(), listCommand(), judgeCommand(), totalCommand(), mutantsCommand(),
		availabilityCommand(), alertsCommand(), mirrorCommand(), mountCommand())
	flaghelp.OmitSwitchValues(root)
	return root
}

// addBinFlag adds --bin, whose default is the folder of this program.
func addBinFlag(cmd *cobra.Command, bin *string) {
	cmd.Flags().StringVar(bin, "bin", "", "folder of the binaries (default: this one's)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		self, err := os.Executable()
		*bin = cmp.Or(*bin, filepath.Dir(self))
		return err
	}
}
