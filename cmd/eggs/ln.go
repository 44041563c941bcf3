package main

import (
	"context"
	"errors"
	"path"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
)

func lnCommand(o *options) *cobra.Command {
	var symbolic bool
	cmd := &cobra.Command{
		Use: "ln -s TARGET PATH", Short: "create a symlink", Args: args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			if !symbolic {
				return usageError{errors.New("ln: give -s; eggs cp copies a file without sending it")}
			}
			return withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
				fsys := eggsfs.New(c).WithContext(ctx)
				name, err := fspath.Destination(fsys, a[1], path.Base(a[0]))
				if err != nil {
					return err
				}
				return errorAt(a[1], fsys.Symlink(a[0], name))
			})(cmd, a)
		},
	}
	cmd.Flags().BoolVarP(&symbolic, "symbolic", "s", false, "create a symlink (required)")
	return cmd
}
