package main

import "github.com/spf13/cobra"

// careVerbs change the cluster, or check what it has.
func careVerbs(o *options) []*cobra.Command {
	return []*cobra.Command{
		nodeCommand(o), diskCommand(o), clusterCommand(o), policyCommand(o), gcCommand(o), checkCommand(o),
		fsckCommand(o), scrubCommand(o), migrateCommand(o), rewriteCommand(o), backupCommand(o), restoreCommand(o),
		keyCommand(o),
	}
}
