package filecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
)

func statCommand(o *cli.Options) *cobra.Command {
	var at cli.AtFlag
	cmd := &cobra.Command{
		Use: "stat PATH…", Short: "show the attributes of a file or directory", Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `stat shows attributes, and for a directory its usage and quotas. With --at it shows neither of
those. A named snapshot has the attributes of its instant, a past time the present ones.

` + cli.AtHelp + "\n\n" + cli.ExitCodes,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			for _, p := range paths {
				_, p, a, err := at.WalkTo(ctx, c, p)
				if err != nil {
					return err
				}
				i := itemOf(p, a)
				if i.Ino = a.Ino(); a.Anchor != 0 {
					i.Anchor = a.Anchor.String()
				}
				if a.Volume != 0 {
					i.Volume = a.Volume.String()
				}
				if a.ID.IsDir() && at == (cli.AtFlag{}) {
					i.Usage = &inspect.UsageLine{
						Bytes: a.Usage.Bytes, Files: a.Usage.Files, Directories: a.Usage.Directories,
					}
					if i.Quotas, err = inspect.QuotasOf(ctx, c, p, a.ID); err != nil {
						return err
					}
				}
				if err := printStat(o, i, a); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	at.AddFlag(cmd.Flags())
	return cmd
}

func printStat(o *cli.Options, i item, a client.Attr) error {
	if o.JSON() {
		return cli.PrintJSON(i)
	}
	w := cli.NewTable(cli.Stdout, "")
	fmt.Fprintf(w, "path\t%s\nkind\t%s\nid\t%s\nshard\t%d\n", cli.Printed(i.Name), i.Kind, i.ID, i.Shard)
	fmt.Fprintf(w, "inode\t%d\n", i.Ino)
	if i.Links != 0 {
		fmt.Fprintf(w, "links\t%d\n", i.Links)
	}
	if i.Anchor != "" {
		fmt.Fprintf(w, "anchor\t%s\n", i.Anchor)
	}
	if i.Owner != "" {
		fmt.Fprintf(w, "parent\t%s\n", i.Owner)
	}
	if i.Volume != "" {
		fmt.Fprintf(w, "volume\t%s\n", i.Volume)
	}
	if i.Symlink != "" {
		fmt.Fprintf(w, "target\t%s\n", cli.Printed(i.Symlink))
	}
	fmt.Fprintf(w, "mode\t%s (%s)\nuid, gid\t%d, %d\n", i.Mode, modeString(i), i.UID, i.GID)
	if !a.ID.IsDir() {
		fmt.Fprintf(w, "size\t%d\n", i.Size)
	} else if i.Usage != nil {
		fmt.Fprintf(w, "holds\t%s\n", i.Usage)
	}
	for _, q := range i.Quotas {
		fmt.Fprintf(w, "quota\t%s\n", q)
	}
	fmt.Fprintf(w, "modified\t%s\naccessed\t%s\nchanged\t%s\n", a.Mtime, a.Atime, a.Ctime)
	return w.Flush()
}
