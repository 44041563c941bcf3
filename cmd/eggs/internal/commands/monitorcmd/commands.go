// Package monitorcmd has the commands that the help lists under Monitoring, apart from status and top.
package monitorcmd

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// Commands report the state of the cluster.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{explainCommand(o), eventsCommand(o), clientsCommand(o), locksCommand(o)}
}
