package main

import "github.com/spf13/cobra"

// lookVerbs tell how the cluster is.
func lookVerbs(o *options) []*cobra.Command {
	return []*cobra.Command{
		statusCommand(o), topCommand(o), explainCommand(o), eventsCommand(o), clientsCommand(o),
	}
}
