package main

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// monitorCommands report the state of the cluster.
func monitorCommands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{explainCommand(o), eventsCommand(o), clientsCommand(o), locksCommand(o)}
}
