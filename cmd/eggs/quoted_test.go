package main

import (
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/quoted"
)

// TestQuotedCommands: messages advised 'eggs gc --now', which is a usage error without a path.
func TestQuotedCommands(t *testing.T) {
	needs.Time(t)
	quoted.Check(t, func() *cobra.Command { return newRoot(&cli.Options{}) })
}
