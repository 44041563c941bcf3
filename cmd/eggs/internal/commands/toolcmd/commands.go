// Package toolcmd has the commands that the help lists under Tools, apart from dev.
package toolcmd

import (
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
)

// Commands are for development and diagnosis.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{doctorCommand(o), benchCommand(o), versionCommand(o)}
}
