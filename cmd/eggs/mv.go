package main

import (
	"context"
	"errors"
	"path"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
)

func mvCommand(o *options) *cobra.Command {
	var noReplace bool
	cmd := &cobra.Command{
		Use: "mv FROM TO", Short: "rename a file, symlink or directory", Args: args(cobra.ExactArgs(2)),
		Long: `mv renames FROM to TO, or moves it into TO if that is a directory.
A file that is replaced becomes an old version. The rename is atomic: the name
always exists, and a reader sees either the old content or the new.
A directory moves in one step, regardless of its size.
If FROM and TO are hard links to one file, FROM is removed.
Nothing moves between volumes: use 'eggs cp' and 'eggs rm'.

` + exitCodes,
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			return move(eggsfs.New(c).WithContext(ctx), a[0], a[1], noReplace)
		}),
	}
	cmd.Flags().BoolVarP(&noReplace, "no-replace", "n", false, "fail if TO exists")
	return cmd
}

func move(fsys *eggsfs.FS, from, to string, noReplace bool) error {
	old, err := fspath.EntryName(fsys, from)
	if err != nil {
		return err
	}
	name, err := fspath.Destination(fsys, to, path.Base(old))
	if err != nil {
		return err
	}
	rename := fsys.Rename
	if noReplace {
		rename = fsys.RenameExclusive
	}
	err = rename(old, name)
	var e *eggs.Error
	switch {
	case errors.As(err, &e) && e.Kind == eggs.Loop && e.Err == nil: // with a cause it is a loop of symlinks
		return withAdvice(errorAt(from, err), "a directory can't go into itself")
	case errors.Is(err, eggs.NotExist):
		return errorAt(from, err)
	}
	return errorAt(to, err)
}
