package main

import "github.com/spf13/cobra"

// toolVerbs work beside a cluster.
func toolVerbs(o *options) []*cobra.Command {
	return []*cobra.Command{
		devCommand(o), doctorCommand(o), benchCommand(o), versionCommand(o),
	}
}
