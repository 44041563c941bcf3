package storecmd

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy"
	"eggsfs/internal/maintenance/storecopy/rclone"
	"eggsfs/internal/maintenance/storecopy/target"
)

// restoreChoice is what the flags ask of a restore.
type restoreChoice struct {
	path        string
	skipDamaged bool
}

func storeRestoreCommand(o *cli.Options) *cobra.Command {
	var local bool
	var choice restoreChoice
	intoCluster := cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
		to, err := storeTargetAt(ctx, c, a[1])
		if err != nil {
			return err
		}
		return restoreFromStore(ctx, o, a[0], to, choice)
	})
	cmd := &cobra.Command{
		Use: "restore STORE DIR", Short: "restore a copy into a new or empty directory",
		Args: cli.Args(cobra.ExactArgs(2)),
		Long: `restore recreates the tree with its owners, modes, ACLs, extended attributes, times and links,
and in a cluster with its policies and quotas. It does not need the source. It checks the
manifest first, and each file before that gets its name. It prints a line for each path that is
missing or differs. DIR is private until the end. The same command continues an interrupted restore.

With --path, it downloads only one folder or file. PATH is relative to the copied directory, or
absolute as in the source. DIR becomes the folder. A file is put into DIR, which gets the owner
and mode of the file's folder.

If objects are missing or damaged, DIR stays private. Put them back and repeat the command, or
repeat it with --skip-damaged.`,
		Example: "  eggs store restore store:backups/data /data\n" +
			"  eggs store restore --path projects/atlas store:backups/data /data/projects/atlas\n" +
			"  eggs store restore --local store:backups/data /srv/data",
		RunE: func(cmd *cobra.Command, a []string) error {
			if !local {
				return intoCluster(cmd, a)
			}
			to := &target.Local{Path: a[1]}
			defer to.Close()
			return restoreFromStore(cmd.Context(), o, a[0], to, choice)
		},
	}
	cmd.Flags().BoolVar(&local, "local", false, "DIR is on this machine, and no cluster is needed")
	cmd.Flags().BoolVar(&choice.skipDamaged, "skip-damaged", false,
		"finish DIR although objects are missing or damaged")
	cmd.Flags().Func("path", "restore only the folder or file at `PATH` in the copy", func(p string) error {
		if choice.path != "" {
			return errors.New("a restore takes one path; run it once for each")
		}
		choice.path = p
		return nil
	})
	return cmd
}

func storeTargetAt(ctx context.Context, c *client.Client, p string) (to *target.Cluster, err error) {
	to = &target.Cluster{Client: c, Path: p}
	if to.Dir, err = cli.ExistingDir(ctx, c, p); !errors.Is(err, eggs.NotExist) {
		return to, err
	}
	p = path.Clean(p)
	to.Name = path.Base(p)
	if to.Dir, err = cli.ExistingDir(ctx, c, path.Dir(p)); err != nil {
		return nil, err
	}
	return to, cli.ErrorAt(p, fspath.CheckNewIn(ctx, c, to.Dir, to.Name))
}

func restoreFromStore(
	ctx context.Context, o *cli.Options, remote string, to target.Target, choice restoreChoice,
) error {
	return withStore(ctx, o, rclone.Config{Remote: remote}, func(s storecopy.Options) error {
		s.SkipDamaged, s.Path = choice.skipDamaged, choice.path
		report, err := storecopy.Restore(ctx, s, to)
		if err != nil {
			return err
		}
		err = printStoreReport(o, "restored", report)
		if report.Unfinished {
			return cli.Partly(fmt.Errorf("%w. The directory is unfinished and private: put the objects back and "+
				"repeat the command, or repeat it with --skip-damaged to do without them", err))
		}
		return err
	})
}
