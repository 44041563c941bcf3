package filecmd

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
)

// unfinishedItem is one line of the list in JSON.
type unfinishedItem struct {
	cli.PathField
	Size    int64     `json:"size"`
	Changed time.Time `json:"changed"`
	Until   time.Time `json:"kept_until"`
}

// withUnfinished adds the flag --unfinished to undelete.
func withUnfinished(o *cli.Options, cmd *cobra.Command) *cobra.Command {
	unfinished := cmd.Flags().Bool("unfinished", false,
		"list or restore files whose mount or machine crashed before they were closed")
	some, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, paths []string) error {
		if *unfinished {
			return cli.Args(cobra.MaximumNArgs(1))(cmd, paths)
		}
		return some(cmd, paths)
	}
	cmd.RunE = func(cmd *cobra.Command, paths []string) error {
		if !*unfinished {
			return run(cmd, paths)
		}
		if err := cli.RefuseFlags(cmd, "with --unfinished", "recursive", "at", "lost"); err != nil {
			return err
		}
		if as, _ := cmd.Flags().GetString("as"); as != "" && eggs.CheckName(as) != nil {
			return cli.Usage(fmt.Errorf("--as %s: must be a file name without a directory", cli.Quoted(as)))
		}
		return undeleteUnfinished(o, cmd, cli.OrRoot(paths)[0], len(paths) == 0)
	}
	return cmd
}

func undeleteUnfinished(o *cli.Options, cmd *cobra.Command, at string, all bool) error {
	at, err := fspath.Clean(at)
	if err != nil {
		return err
	}
	return cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
		list := func(dir eggs.InodeID) error {
			if err := cli.RefuseFlags(cmd, "when --unfinished lists a directory", "as", "replace"); err != nil {
				return err
			}
			return listUnfinished(ctx, o, c, dir)
		}
		if all {
			return list(0)
		}
		fsys := eggsfs.New(c).WithContext(ctx)
		a, err := fspath.Attr(fsys, at)
		switch {
		case err == nil && a.ID.IsDir():
			return list(a.ID)
		case err != nil && !errors.Is(err, eggs.NotExist):
			return err
		}
		name, err := fspath.EntryName(fsys, at)
		if err != nil {
			return err
		}
		dir, err := fspath.Attr(fsys, path.Dir("/"+name))
		if err != nil {
			return err
		}
		last, err := lastUnfinished(ctx, c, dir.ID, path.Base(name), a.Anchor)
		if err != nil {
			return cli.ErrorAt(at, err)
		}
		return finish(o, cmd, c, last, dir.ID, at)
	})(cmd, nil)
}

// lastUnfinished finds, of the unfinished files with a name, the one that was written to last. If the name is a hard
// link, those that were written through any name of its file count too.
func lastUnfinished(ctx context.Context, c *client.Client, dir eggs.InodeID, name string, anchor eggs.InodeID) (
	last client.UnfinishedFile, err error,
) {
	keepLast := func(u client.UnfinishedFile) error {
		if (u.Name == name || u.Dir == anchor) && u.Changed >= last.Changed {
			last = u
		}
		return nil
	}
	if err = c.Unfinished(ctx, dir, keepLast); err == nil && anchor != 0 {
		err = c.Unfinished(ctx, anchor, keepLast)
	}
	if err == nil && last.ID == 0 {
		err = eggs.E("eggs undelete", eggs.NotExist, "no such file is kept; try without --unfinished")
	}
	return last, err
}

// finish gives an unfinished file its name.
func finish(
	o *cli.Options, cmd *cobra.Command, c *client.Client, u client.UnfinishedFile, dir eggs.InodeID, at string,
) error {
	as, _ := cmd.Flags().GetString("as")
	replace, _ := cmd.Flags().GetBool("replace")
	dry, _ := cmd.Flags().GetBool("dry-run")
	if as != "" {
		at = path.Join(path.Dir(at), as)
	}
	if err := fspath.CheckNewIn(cmd.Context(), c, dir, as); err != nil {
		return cli.ErrorAt(at, err)
	}
	if !dry {
		n, err := c.Finish(cmd.Context(), u, dir, path.Base(at), replace)
		if errors.Is(err, eggs.Exist) {
			return cli.WithAdvice(cli.ErrorAt(at, err), "give --as NAME or --replace")
		}
		if err != nil {
			return cli.ErrorAt(at, err)
		}
		u.Size = n
	}
	if o.JSON() {
		return cli.PrintJSON([]unfinishedItem{unfinishedOf(at, u)})
	}
	fmt.Fprintln(cli.Stdout, cli.Printed(at))
	o.Say("%s, as of %s", humanize.IBytes(uint64(u.Size)), u.Changed.Std().Local().Format(time.DateTime))
	return nil
}

func unfinishedOf(at string, u client.UnfinishedFile) unfinishedItem {
	expires := u.Changed + client.UnfinishedLife
	return unfinishedItem{cli.FieldOf(at), u.Size, u.Changed.Std().UTC(), expires.Std().UTC()}
}

func listUnfinished(ctx context.Context, o *cli.Options, c *client.Client, dir eggs.InodeID) error {
	list := []unfinishedItem{}
	err := c.Unfinished(ctx, dir, func(u client.UnfinishedFile) error {
		list = append(list, unfinishedOf(u.Path, u))
		return nil
	})
	if err != nil {
		return err
	}
	if o.JSON() {
		return cli.PrintJSON(list)
	}
	w := cli.NewTable(cli.Stdout, "")
	if len(list) > 0 {
		fmt.Fprintln(w, "SIZE\tLAST CHANGE\tKEPT UNTIL\tPATH")
	}
	for _, i := range list {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", humanize.IBytes(uint64(i.Size)),
			i.Changed.Local().Format(time.DateTime), i.Until.Local().Format(time.DateTime), cli.Printed(i.Path))
	}
	o.Say("%d unfinished", len(list))
	return w.Flush()
}
