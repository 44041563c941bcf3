// Package admincmd has the commands that the help lists under Administration, apart from mirror and store.
package admincmd

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// Commands configure, check and repair the cluster.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{
		nodeCommand(o), diskCommand(o), clusterCommand(o), policyCommand(o), gcCommand(o), checkCommand(o),
		fsckCommand(o), scrubCommand(o), migrateCommand(o), rewriteCommand(o), backupCommand(o), restoreCommand(o),
		volumeCommand(o), keyCommand(o), evictCommand(o),
	}
}
