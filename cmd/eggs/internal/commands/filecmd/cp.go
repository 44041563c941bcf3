package filecmd

import (
	"context"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/transfer"
)

func cpCommand(o *cli.Options) *cobra.Command {
	var noReplace bool
	var flags copyFlags
	var at cli.AtFlag
	cmd := &cobra.Command{
		Use: "cp FROM… TO", Short: "copy files within the file system", Args: cli.Args(cobra.MinimumNArgs(2)),
		Long: `cp copies FROM to TO, or into it if TO is a directory. A copy shares the blocks of its
original, so no content is sent, unless its directory asks for more parity or another storage
class, or it leaves a volume that has the limit stored. Each file appears atomically; a file
that it replaces becomes an old version. With --at it reads FROM as it was then.

Copies keep permissions, modification times and extended attributes, and belong to you. With -r
it copies directories, symlinks and special files, but no policies or quotas. DIR/. means the
contents of DIR, without DIR itself. Errors are reported, and the copy continues. The name
.snapshot is reserved: such an entry is reported and left out.

` + copyHelp + "\n\n" + cli.AtHelp + "\n\n" + cli.ExitCodes,
		Example: "  eggs cp -r /runs/42/checkpoint /models/best",
		PreRunE: func(_ *cobra.Command, a []string) error { return flags.check("cp", a, noReplace) },
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			last := len(a) - 1
			from, err := at.Tree(ctx, c, a[:last]...)
			if err != nil {
				return err
			}
			opts, done, err := copyOptions(ctx, o, flags, a[:last], cli.AtFlag{})
			if err != nil {
				return err
			}
			defer done()
			clone := transfer.NewClone(c, a[:last], a[last], flags.recursive, noReplace)
			if clone.Options = opts; at != (cli.AtFlag{}) {
				clone.Past = from
			}
			_, err = runCopy(ctx, o, flags, last, clone.Run)
			return err
		}),
	}
	cmd.Flags().BoolVarP(&noReplace, "no-replace", "n", false, "fail for a file that exists")
	flags.add(cmd.Flags())
	at.AddFlag(cmd.Flags())
	return cmd
}
