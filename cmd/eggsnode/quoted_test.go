package main

import (
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/internal/testing/quoted"
)

// TestQuotedCommands checks that the command lines in all messages and help texts can be run.
func TestQuotedCommands(t *testing.T) {
	quoted.Check(t, func() *cobra.Command {
		cmd := &cobra.Command{Use: "eggsnode", Version: "1", Args: cobra.NoArgs, Run: func(*cobra.Command, []string) {}}
		addFlags(cmd.Flags())
		return cmd
	})
}
