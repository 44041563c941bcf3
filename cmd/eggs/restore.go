package main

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

	"eggsfs/eggs"
	"eggsfs/internal/backup"
)

func restoreCommand(o *options) *cobra.Command {
	var data string
	var check bool
	cmd := &cobra.Command{
		Use: "restore FILE --data DIR [-- FLAGS]", Short: "make a cluster of a backup",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `restore makes DIR, on this machine, the data folder of the first node of a cluster that goes
on from the backup in FILE. All nodes of the old cluster must have stopped, and must not come back as
they were. FLAGS are eggsnode's; it warns of those that it does not remember. Then:

  1  eggsnode --data DIR                          the first node, with all names and small files
  2  eggsnode --data NEW --join … --disk OLD      the others, each new, with the disks of the old ones
  3  eggs fsck                                    says what was lost since the backup

Files whose blocks are on disks that are not there yet can be read when they are. No disk is given up for being
silent until you say so again: eggs cluster set retire-after=1h.

A file that is damaged or was cut off is refused before anything is written, and so is a folder that is a node's
already. With --check nothing is made: the file is read and checked.

Exit codes: 0 ok, 1 failure (nothing was changed), 2 usage.`,
		Example: "  eggs restore /mnt/safe/eggs.backup --data /srv/eggs -- --listen 10.0.0.1:3447 " +
			"--key-file /safe/cluster.key",
		RunE: func(cmd *cobra.Command, a []string) error {
			if check == (data != "") || check && len(a) > 1 {
				return usageError{errors.New("restore: give --data DIR, or --check")}
			}
			if check {
				return checkBackup(o, a[0])
			}
			if !slices.ContainsFunc(a[1:], func(flag string) bool { return strings.HasPrefix(flag, "--key-file") }) {
				if err := refuseFlags(cmd, `before "--": the node's flags come after it`, "key-file"); err != nil {
					return err
				}
			}
			if !o.json() {
				return restoreHere(cmd.Context(), stdout, a[0], data, a[1:])
			}
			if err := restoreHere(cmd.Context(), io.Discard, a[0], data, a[1:]); err != nil {
				return err
			}
			return checkBackup(o, a[0])
		},
	}
	cmd.Flags().StringVar(&data, "data", "", "folder to make")
	cmd.Flags().BoolVar(&check, "check", false, "only check the file")
	return cmd
}

func checkBackup(o *options, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	h, t, err := backup.Verify(f)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if o.json() {
		return printJSON(struct {
			backup.Header
			backup.Totals
		}{h, t})
	}
	fmt.Fprintf(stdout, "%s is whole: cluster %s as of %s, %s records\n", name, h.Cluster,
		h.Taken.Local().Format(time.DateTime), humanize.Comma(t.Pairs))
	return nil
}

// restoreHere runs eggsnode, which knows the format of a data folder.
func restoreHere(ctx context.Context, out io.Writer, file, data string, flags []string) error {
	bin, err := nodeBinary()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, bin, append([]string{"--data", data, "--restore", file}, flags...)...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	err = cmd.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() > 0 {
		return codeError{exit.ExitCode()} // it printed the reason
	}
	return err
}

// nodeBinary finds eggsnode beside this binary or in PATH.
func nodeBinary() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	beside := filepath.Join(filepath.Dir(self), "eggsnode")
	if _, err := os.Stat(beside); err == nil {
		return beside, nil
	}
	found, err := exec.LookPath("eggsnode")
	if err != nil {
		return "", &eggs.Error{
			Op: "eggs.restore", Name: "eggsnode", Kind: eggs.NotExist,
			Err: errors.New("restore needs the server's binary, and it is neither beside eggs nor in PATH"),
		}
	}
	return found, nil
}
