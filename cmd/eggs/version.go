package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func versionCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print the version and the supported protocols", Args: args(cobra.NoArgs),
		Long: `version describes this binary. 'eggs status' shows the cluster's current protocol, and
'eggs node list' each node's version and newest protocol.`,
		RunE: func(*cobra.Command, []string) error {
			if o.json() {
				return printJSON(map[string]any{
					"version": eggs.BuildVersion, "min_protocol": wire.MinVersion, "max_protocol": wire.MaxVersion,
				})
			}
			fmt.Fprintf(stdout, "eggs %s, protocol %d to %d\n", eggs.BuildVersion, wire.MinVersion, wire.MaxVersion)
			return nil
		},
	}
}
