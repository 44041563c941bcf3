package main

import "github.com/spf13/cobra"

// toolVerbs are for development and diagnosis.
func toolVerbs(o *options) []*cobra.Command {
	return []*cobra.Command{
		devCommand(o), doctorCommand(o), benchCommand(o), versionCommand(o),
	}
}
