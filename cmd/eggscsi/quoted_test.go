package main

import (
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/quoted"
)

// TestQuotedCommands checks that the command lines in all messages and help texts can be run.
func TestQuotedCommands(t *testing.T) {
	quoted.Check(t, func() *cobra.Command {
		cmd := &cobra.Command{Use: "eggscsi"}
		cmd.AddCommand(controllerCommand(nil), nodeCommand(nil), mounterCommand(nil), probeCommand())
		return cmd
	})
}
