package main

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// toolCommands are for development and diagnosis.
func toolCommands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{doctorCommand(o), benchCommand(o), versionCommand(o)}
}
