package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
)

func restoreCommand(o *cli.Options) *cobra.Command {
	var data string
	var check, drill bool
	cmd := &cobra.Command{
		Use: "restore FILE --data DIR [-- FLAGS]", Short: "restore a cluster from a backup",
		Args: cobra.MatchAll(cli.Args(cobra.MinimumNArgs(1)), func(_ *cobra.Command, a []string) error {
			if check == (data != "") || check && (len(a) > 1 || drill) {
				return cli.Usage(errors.New("restore: give --data DIR, or --check. It restores a cluster from a " +
					"backup; for files, use 'eggs undelete PATH' or 'eggs snapshot restore PATH NAME'"))
			}
			return nil
		}),
		Long: `restore creates DIR on this machine as the data directory of the first node of a cluster restored from
the backup in FILE. It refuses while a node listed in the backup responds: replace a single lost node with
--join instead. FLAGS are eggsnode flags; it warns about those that the data directory does not store. Then run:

  1  eggsnode --data DIR                          the first node, with all names and small files
  2  eggsnode --data NEW --join … --disk OLD      the other nodes, with new data directories and the old disks
  3  eggs fsck                                    reports what was lost since the backup

Files with blocks on missing disks become readable once those disks are attached. Offline disks are not retired
automatically until you enable that again: eggs cluster set retire-after=1h. Until then, or for 7 days, garbage
collection and rebalancing are paused too, so that a newer backup can still be restored, and the nodes search each
attached disk for blocks that have moved since the backup. So attach the disks that were added after it, too.

The restored cluster has a new id. Nodes and clients of the old one can't connect to it, so restart all mounts. It
adopts the old disks, which the old cluster can't use afterwards.

Keys are restored as in the backup: a key revoked since then is valid again, unless a newer backup in the same folder
has the revocation, and newer keys are rejected. Without a key file, restore creates a new key and revokes all others.

With --drill it creates a copy that is isolated from the live cluster, which may keep running: the copy has its own
key, listens on loopback, has no disks, and runs neither garbage collection nor repair. EGGS_ variables are ignored.

A corrupt or truncated backup is rejected before anything is written, and so is a folder that already belongs to
a node. With --check the backup is only read and verified.

Exit codes: 0 ok, 1 failure (nothing was changed), 2 usage.`,
		Example: "  eggs restore /mnt/safe/eggs.backup --data /srv/eggs -- --listen 10.0.0.1:3447 " +
			"--key-file /safe/cluster.key",
		RunE: func(cmd *cobra.Command, a []string) error {
			if check {
				return checkBackup(o, a[0])
			}
			if !slices.ContainsFunc(a[1:], func(flag string) bool { return strings.HasPrefix(flag, "--key-file") }) {
				if err := cli.RefuseFlags(cmd, `before "--": the node's flags come after it`, "key-file"); err != nil {
					return err
				}
			}
			flags, env := append([]string{"--data", data, "--restore", a[0]}, a[1:]...), os.Environ()
			if drill {
				flags, env = append(flags, "--restore-drill"), environWithoutSettings()
			}
			if !o.JSON() {
				return runNode(cmd.Context(), cli.Stdout, env, flags...)
			}
			if err := runNode(cmd.Context(), io.Discard, env, flags...); err != nil {
				return err
			}
			return checkBackup(o, a[0])
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "data directory to create")
	cmd.Flags().BoolVar(&check, "check", false, "only verify the backup")
	cmd.Flags().BoolVar(&drill, "drill", false, "create an isolated copy without disks, to test the backup")
	return cmd
}

func verifyBackup(name string) (backup.Header, backup.Totals, error) {
	f, err := os.Open(name)
	if err != nil {
		return backup.Header{}, backup.Totals{}, err
	}
	defer f.Close()
	h, t, err := backup.Verify(f)
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return h, t, err
}

func checkBackup(o *cli.Options, name string) error {
	h, t, err := verifyBackup(name)
	if err != nil {
		return err
	}
	if o.JSON() {
		return cli.PrintJSON(struct {
			backup.Header
			backup.Totals
		}{h, t})
	}
	fmt.Fprintf(cli.Stdout, "%s is whole: cluster %s as of %s, %s records\n", name, h.Cluster,
		h.Taken.Local().Format(time.DateTime), humanize.Comma(t.Pairs))
	return nil
}

// environWithoutSettings returns the environment without the variables that eggsnode takes for settings.
func environWithoutSettings() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "EGGS_") })
}

// runNode runs eggsnode, which knows the format of a data folder.
func runNode(ctx context.Context, out io.Writer, env []string, flags ...string) error {
	bin, err := nodeBinary()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, bin, flags...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, out, os.Stderr
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		return cli.ExitWith(exit.ExitCode()) // it printed the reason
	}
	return err
}

// nodeBinary finds eggsnode next to this binary or in PATH.
func nodeBinary() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	sibling := filepath.Join(filepath.Dir(self), "eggsnode")
	if _, err := os.Stat(sibling); err == nil {
		return sibling, nil
	}
	found, err := exec.LookPath("eggsnode")
	if err != nil {
		return "", &eggs.Error{
			Op: "eggs.restore", Name: "eggsnode", Kind: eggs.NotExist,
			Err: errors.New("this command needs the server's binary, and it is neither beside eggs nor in PATH"),
		}
	}
	return found, nil
}
