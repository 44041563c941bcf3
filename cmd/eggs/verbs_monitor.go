package main

import "github.com/spf13/cobra"

// monitorVerbs report the state of the cluster.
func monitorVerbs(o *options) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(o), topCommand(o), explainCommand(o), eventsCommand(o), clientsCommand(o), locksCommand(o),
	}
}
