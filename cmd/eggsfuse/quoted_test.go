package main

import (
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/quoted"
)

// TestQuotedCommands checks that the command lines in all messages and help texts can be run.
func TestQuotedCommands(t *testing.T) {
	quoted.Check(t, func() *cobra.Command {
		cmd := &cobra.Command{Use: "eggsfuse", Args: cobra.RangeArgs(1, 2), Run: func(*cobra.Command, []string) {}}
		new(settings).addFlags(cmd.Flags())
		return cmd
	})
}
