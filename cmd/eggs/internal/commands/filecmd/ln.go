package filecmd

import (
	"context"
	"errors"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

func lnCommand(o *cli.Options) *cobra.Command {
	var symbolic bool
	cmd := &cobra.Command{
		Use: "ln SOURCE PATH", Short: "create a hard link or a symlink", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `ln gives the file or symlink SOURCE the additional name PATH, or a name in PATH if that is
a directory. It never replaces a name. With -s it creates a symlink whose target is SOURCE.

All names of a file share its content and attributes, and a write on a mount shows under each.
S3, 'eggs put' and 'eggs cp' replace only the name that they are given. The file follows the
policies of the directories of all its names, and has the longest retention and the most parity
among them. 'eggs policy get FILE' shows the result.

` + cli.ExitCodes,
		Example: `  eggs ln /runs/42/model.bin /models/best.bin
  eggs ln -s ../runs/42 /models/latest`,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			fsys := eggsfs.New(c).WithContext(ctx)
			if !symbolic {
				return hardLink(fsys, a[0], a[1])
			}
			name, err := fspath.Destination(fsys, a[1], path.Base(a[0]))
			if err != nil {
				return err
			}
			return cli.ErrorAt(a[1], fsys.Symlink(a[0], name))
		}),
	}
	cmd.Flags().BoolVarP(&symbolic, "symbolic", "s", false, "create a symlink")
	return cmd
}

func hardLink(fsys *eggsfs.FS, source, to string) error {
	old, err := fspath.EntryName(fsys, source)
	if err != nil {
		return err
	}
	name, err := fspath.Destination(fsys, to, path.Base(old))
	if err != nil {
		return err
	}
	switch err = fsys.Link(old, name); {
	case errors.Is(err, eggs.Busy):
		why := strings.TrimPrefix(display.ErrorText(display.RootCause(err)), eggs.Exist.String()+": ")
		return cli.Plain(cli.Quoted(source)+": "+why, err)
	case errors.Is(err, eggs.NotExist), errors.Is(err, eggs.IsDir), errors.Is(err, eggs.Permission):
		return cli.ErrorAt(source, err)
	}
	return cli.ErrorAt(to, err)
}
