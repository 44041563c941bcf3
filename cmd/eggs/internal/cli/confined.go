package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TopLevel returns the command below the root that cmd is, or belongs to.
func TopLevel(cmd *cobra.Command) *cobra.Command {
	for cmd.Parent().HasParent() {
		cmd = cmd.Parent()
	}
	return cmd
}

// worksInVolume reports whether a command below the root can run with a confined key. The nodes would refuse the others
// one request at a time, which many of them report as nodes that don't answer.
func worksInVolume(cmd *cobra.Command) bool {
	if cmd.GroupID == "files" {
		return cmd.Name() != "transient-files"
	}
	return slices.Contains([]string{"policy", "explain", "locks", "bench", "store"}, cmd.Name())
}

// checkKeyScope fails if the client's key is confined, and the command concerns the whole cluster.
func (o *Options) checkKeyScope(c *client.Client) error {
	if c.Root() == eggs.Root || o.Command == nil || worksInVolume(o.Command) {
		return nil
	}
	return plainError{fmt.Sprintf("%s concerns the whole cluster, and this key is confined to a volume",
		o.Command.Name()), eggs.Permission}
}
