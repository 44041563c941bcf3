// Package filecmd has the commands that the help lists under Files, apart from snapshot.
package filecmd

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// Commands are those that use files.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{
		lsCommand(o), duCommand(o), findCommand(o), statCommand(o), catCommand(o), mkdirCommand(o), putCommand(o),
		getCommand(o), syncCommand(o), warmCommand(o), cpCommand(o), mvCommand(o), rmCommand(o), lnCommand(o),
		chownCommand(o), chmodCommand(o), snapshotsCommand(o), undeleteCommand(o), transientCommand(o), dfCommand(o),
	}
}
