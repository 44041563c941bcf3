package main

import "github.com/spf13/cobra"

// toolCommands are for development and diagnosis.
func toolCommands(o *options) []*cobra.Command {
	return []*cobra.Command{
		devCommand(o), doctorCommand(o), benchCommand(o), versionCommand(o),
	}
}
