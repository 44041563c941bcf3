package main

import "github.com/spf13/cobra"

// adminCommands configure, check and repair the cluster.
func adminCommands(o *options) []*cobra.Command {
	return []*cobra.Command{
		nodeCommand(o), diskCommand(o), clusterCommand(o), policyCommand(o), gcCommand(o), checkCommand(o),
		fsckCommand(o), scrubCommand(o), migrateCommand(o), rewriteCommand(o), backupCommand(o), restoreCommand(o),
		volumeCommand(o), mirrorCommand(o), storeCommand(o), keyCommand(o), evictCommand(o),
	}
}
