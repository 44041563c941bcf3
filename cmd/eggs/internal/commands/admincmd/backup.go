package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
)

func backupCommand(o *cli.Options) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use: "backup FILE|DIR", Short: "back up all metadata to a file while the cluster is online",
		Args: cli.Args(cobra.ExactArgs(1)),
		Long: `backup writes a consistent snapshot of the cluster's metadata to FILE, or to a new timestamped file
in DIR: names, attributes, small files, and the block locations of all other files. Blocks are not copied. Clients keep
working; creating, removing and moving directories pauses for a few milliseconds, or seconds on a saturated cluster.

When a node restarts meanwhile, the backup continues with another replica. Large shards wait for their turn in
temporary files next to FILE, or in $TMPDIR if FILE is a device or a pipe.

The file appears once it is complete and synced, readable only by its owner. It replaces only an empty file or a
backup of the same cluster; a device or a pipe is written to. It contains no key: keep a copy of the cluster key with
it, and store both outside the cluster. 'eggs restore' creates a cluster from it. For scheduled backups, use
'eggsnode --backup-dir'.

With --data it reads the data directory of a stopped node instead, and needs no cluster. Use this to recover from one
surviving node. Changes that this node had not received are missing. The folder is not modified; its log and state are
copied to a temporary folder next to FILE. If the metadata is inconsistent, the file is kept and the exit code is 1.

` + cli.ExitCodes,
		Example: "  eggs backup /mnt/safe/\n  eggs backup /mnt/safe/eggs.backup\n" +
			"  eggs restore --check /mnt/safe/eggs.backup",
		PreRunE: func(_ *cobra.Command, a []string) error {
			switch {
			case a[0] == "-":
				return cli.Usage(errors.New(`backup: "-" is not supported: give /dev/stdout, or ./- for a file`))
			case o.JSON() && isStdoutPipe(a[0]):
				return cli.Usage(errors.New("backup: -o json is not supported for a backup to standard output"))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, a []string) error {
			name := a[0]
			if st, err := os.Stat(name); err == nil && st.IsDir() {
				name = filepath.Join(name, time.Now().UTC().Format("eggs-20060102T150405Z.backup"))
			}
			if cmd.Flags().Changed("data") {
				return backupOffline(cmd.Context(), o, data, name)
			}
			return cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
				return backupOnline(ctx, o, c, name)
			})(cmd, a)
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "read this data directory of a stopped node instead of the cluster")
	return cmd
}

func backupOnline(ctx context.Context, o *cli.Options, c *client.Client, name string) error {
	if err := checkMajority(ctx, c); err != nil {
		return err
	}
	show, stop := cli.Fraction(o, "copying")
	t, err := writeBackup(ctx, c, name, show)
	stop()
	if err != nil {
		return err
	}
	return printBackup(o, name, t)
}

// backupOffline has eggsnode export a data folder. The variables of this shell are not that node's settings.
func backupOffline(ctx context.Context, o *cli.Options, data, name string) error {
	if data == "" {
		return cli.Usage(errors.New("backup: --data needs a folder"))
	}
	out := io.Writer(os.Stderr)
	if o.Quiet || o.JSON() {
		out = io.Discard
	}
	if err := runNode(ctx, out, environWithoutSettings(), "--data", data, "--export", name); err != nil {
		return err
	}
	_, t, err := verifyBackup(name)
	if err != nil {
		return err
	}
	return printBackup(o, name, t)
}

func printBackup(o *cli.Options, name string, t backup.Totals) error {
	st, err := os.Stat(name)
	if err != nil {
		return err
	}
	if o.JSON() {
		return cli.PrintJSON(map[string]any{"file": name, "size": st.Size(), "records": t.Pairs, "bytes": t.Bytes})
	}
	if !isStdoutPipe(name) { // the name would become a part of the backup
		fmt.Fprintln(cli.Stdout, name)
	}
	o.Say("%s records, %s; %s in the file", humanize.Comma(t.Pairs), humanize.IBytes(uint64(t.Bytes)),
		humanize.IBytes(uint64(st.Size())))
	return nil
}

// isStdoutPipe reports whether a name leads to standard output, and that is a pipe or a socket.
func isStdoutPipe(name string) bool {
	named, err := os.Stat(name)
	if err != nil || named.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
		return false
	}
	out, err := os.Stdout.Stat()
	return err == nil && os.SameFile(named, out)
}

// BackupMode lets only the owner read a backup: it has the names of all files, and the contents of small ones.
const BackupMode = 0o600

// writeBackup writes the metadata into a file, which gets its name when it is complete and on the disk.
func writeBackup(ctx context.Context, c *client.Client, name string, show func(float64)) (backup.Totals, error) {
	cluster := eggs.ClusterID(c.Routes().GetCluster()).String()
	if err := backup.CheckReplace(name, cluster); err != nil {
		return backup.Totals{}, err
	}
	f, err := transfer.CreateLocal(name)
	if err != nil {
		return backup.Totals{}, err
	}
	defer f.Drop()
	source := backup.Online{Client: c, Clock: time.Now, Temp: f.Dir(), ID: rand.Uint64()}
	t, err := source.Copy(ctx, f, show)
	if err == nil {
		err = backup.CheckReplace(name, cluster) // the file may have appeared meanwhile
	}
	if err == nil {
		err = f.Finish(BackupMode, true)
	}
	if err == nil {
		err = source.Finish(ctx)
	}
	return t, err
}
