package toolcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/wire"
)

func versionCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print the version and the supported protocols", Args: cli.Args(cobra.NoArgs),
		Long: `version describes this binary. 'eggs status' shows the cluster's current protocol, and
'eggs node list' each node's version and newest protocol.`,
		RunE: func(*cobra.Command, []string) error {
			if o.JSON() {
				return cli.PrintJSON(map[string]any{
					"version": eggs.BuildVersion, "min_protocol": wire.MinVersion, "max_protocol": wire.MaxVersion,
				})
			}
			fmt.Fprintf(cli.Stdout, "eggs %s, protocol %d to %d\n", eggs.BuildVersion, wire.MinVersion, wire.MaxVersion)
			return nil
		},
	}
}
