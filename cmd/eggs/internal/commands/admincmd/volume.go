package admincmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/model/retention"
)

func volumeCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use: "volume", Short: "create, list and remove volumes", Args: cli.Args(cobra.NoArgs),
		Long: `A volume is a directory tree with its own policies and limits. A key made with
'eggs key make --volume' reaches only that tree, and sees it as /. Files and directories
cannot be moved or hard-linked between volumes. These commands need the cluster key.

` + cli.ExitCodes,
	}
	cmd.AddCommand(volumeMakeCommand(o), volumeListCommand(o), volumeSeparateCommand(o),
		o.WithYesFlag(volumeRemoveCommand(o)))
	return cmd
}

func volumeMakeCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "make PATH [TAG=VALUE…]", Short: "create a volume", Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `make creates the directory PATH as the root of a new volume. PATH must not exist, and must
not be inside another volume. The tags are those of 'eggs policy set'. For the other tags the
volume gets the values that apply in its parent now; it does not follow later changes there.

Set stored=SIZE if you don't trust the volume's users: unlike a quota, it also counts
deleted and unfinished files. history=SIZE erases old versions early instead of refusing writes.
No limit or budget of the parent applies in a volume.

` + cli.ExitCodes,
		Example: "  eggs volume make /tenants/ann quota=1TiB files=1000000 stored=2TiB",
		RunE: func(cmd *cobra.Command, a []string) error {
			policies, _, limit, err := policytags.Parse(a[1:]) // TAG=inherit is what a missing tag means
			if err != nil {
				return cli.Usage(err)
			}
			warnOfTimeLikeBudget(o, a[1:], policies)
			policies.Quota = limit.Over(nil)
			return cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
				if err := checkSpans(o, c, policies.Span); err != nil {
					return err
				}
				dir, name, err := cli.NewEntryAt(ctx, c, a[0])
				if err != nil {
					return err
				}
				root, err := c.MakeVolume(ctx, dir, name, client.CreateOptions{Mode: 0o755}, policies)
				if err != nil {
					return cli.ErrorAt(a[0], err)
				}
				if o.JSON() {
					return cli.PrintJSON(volumeRowOf(client.VolumeInfo{
						ID: root.ID, Path: a[0], MaxStored: int64(policies.Stored.GetMaxBytes()),
						MaxBytes: int64(policies.Quota.GetMaxBytes()), MaxFiles: int64(policies.Quota.GetMaxFiles()),
					}, nil))
				}
				o.Say("volume %s is created; 'eggs key make --role client --volume %[1]s NAME' makes a key for it",
					cli.Quoted(a[0]))
				if p, err := c.Policies(ctx, root.ID); err == nil {
					o.Say("its files are %s", inspect.FilesPolicyInWords(p.Files, "eggs", a[0]))
				}
				if policies.Snapshot != nil {
					o.Say("its retention is %s", inspect.RetentionInWords(retention.PolicyOf(policies.Snapshot)))
				}
				return nil
			})(cmd, a)
		},
	}
}

// volumeRow is a line of `eggs volume list`.
type volumeRow struct {
	cli.PathField
	ID        string            `json:"id"`
	MaxBytes  int64             `json:"max_bytes,omitempty"`
	MaxFiles  int64             `json:"max_files,omitempty"`
	MaxStored int64             `json:"max_stored_bytes,omitempty"`
	Used      inspect.UsageLine `json:"used"`
	Stored    int64             `json:"stored_bytes"`
	Keys      []string          `json:"keys"` // the names of those that are not revoked
}

func volumeRowOf(v client.VolumeInfo, keys []string) volumeRow {
	return volumeRow{
		PathField: cli.FieldOf(v.Path), ID: v.ID.String(), MaxBytes: v.MaxBytes, MaxFiles: v.MaxFiles,
		MaxStored: v.MaxStored, Stored: v.Stored,
		Used: inspect.UsageLine{Bytes: v.Usage.Bytes, Files: v.Usage.Files, Directories: v.Usage.Directories},
		Keys: append([]string{}, keys...),
	}
}

func volumeListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "list volumes with their usage, limits and keys", Args: cli.Args(cobra.NoArgs),
		Long: `list shows what each volume uses, followed by the limit if it has one. FILES includes symlinks
and directories. STORED also counts deleted and unfinished files, and is updated every 10 s.
'eggs du --retained PATH' shows what it consists of.

` + cli.ExitCodes,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			volumes, err := c.Volumes(ctx)
			if err != nil {
				return err
			}
			keys, err := keys.List(ctx, c)
			if err != nil {
				return err
			}
			names := map[eggs.InodeID][]string{}
			for _, k := range sortKeys(keys) {
				if k.Revoked == 0 {
					names[k.Volume] = append(names[k.Volume], k.Name)
				}
			}
			rows := []volumeRow{}
			for _, v := range volumes {
				rows = append(rows, volumeRowOf(v, names[v.ID]))
			}
			if o.JSON() {
				return cli.PrintJSON(rows)
			}
			return printVolumes(cli.Stdout, rows)
		}),
	}
}

func printVolumes(out io.Writer, rows []volumeRow) error {
	size := func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
	of := func(format func(int64) string, used, limit int64) string {
		if limit == 0 {
			return format(used)
		}
		return format(used) + " of " + format(limit)
	}
	w := cli.NewTable(out, "USED\tFILES\tSTORED\tKEYS\tPATH")
	for _, r := range rows {
		keys := "-"
		if len(r.Keys) > 0 {
			keys = strings.Join(r.Keys, ",")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", of(size, r.Used.Bytes, r.MaxBytes),
			of(humanize.Comma, r.Used.Files+r.Used.Directories, r.MaxFiles), of(size, r.Stored, r.MaxStored),
			keys, cli.Printed(r.Path))
	}
	return w.Flush()
}

func volumeRemoveCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "remove PATH", Short: "remove an empty volume", Args: cli.Args(cobra.ExactArgs(1)),
		Long: `remove removes a volume that is empty, and whose keys are all revoked. A removed volume
cannot be undeleted, so it is refused while an object lock protects a deleted file in it.
On a terminal it asks first.

` + cli.ExitCodes,
		Example: "  eggs key revoke ann\n  eggs volume remove /tenants/ann",
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			dir, name, err := cli.EntryAt(ctx, c, a[0])
			if err != nil {
				return err
			}
			e, err := c.Lookup(ctx, dir, name)
			var losses []string
			if err == nil && e.Attr.IsVolume() {
				losses = []string{cli.Quoted(a[0]) + ": neither the volume nor its deleted files can be undeleted"}
				err = treewalk.CheckObjectLocks(ctx, c, e.Target)
			}
			if err != nil {
				return cli.ErrorAt(a[0], err)
			}
			remove := func() error { return cli.ErrorAt(a[0], c.RemoveVolume(ctx, dir, name)) }
			if err := o.Unprotect(ctx, losses, remove); err != nil {
				return err
			}
			o.Say("volume %s is removed", cli.Quoted(a[0]))
			return nil
		}),
	}
}
