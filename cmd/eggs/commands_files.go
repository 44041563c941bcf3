package main

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// fileCommands are those that use files.
func fileCommands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{
		lsCommand(o), duCommand(o), findCommand(o), statCommand(o), catCommand(o), mkdirCommand(o), putCommand(o),
		getCommand(o), syncCommand(o), warmCommand(o), cpCommand(o), mvCommand(o), rmCommand(o), lnCommand(o),
		chownCommand(o), chmodCommand(o), snapshotsCommand(o), undeleteCommand(o), transientCommand(o), dfCommand(o),
	}
}
