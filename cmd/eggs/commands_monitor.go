package main

import "github.com/spf13/cobra"

// monitorCommands report the state of the cluster.
func monitorCommands(o *options) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(o), topCommand(o), explainCommand(o), eventsCommand(o), clientsCommand(o), locksCommand(o),
	}
}
