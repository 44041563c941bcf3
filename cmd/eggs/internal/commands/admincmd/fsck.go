package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/fsck"
)

// Exit codes of fsck, which are those of fsck(8).
const (
	fsckRepaired = 1
	fsckFaults   = 4
	fsckNotRun   = 8
)

func fsckCommand(o *cli.Options) *cobra.Command {
	var repair, metadata, ifDue bool
	var checkpoint string
	cmd := &cobra.Command{
		Use: "fsck", Short: "check the consistency of the cluster while it is online", Args: cli.Args(cobra.NoArgs),
		Long: `fsck checks that the metadata is consistent across shards, that all replicas are identical, that every
block of every file is on its disk, and that there are no orphaned blocks. Files may be written and removed
meanwhile: it checks a snapshot of the metadata, for which creating, removing and moving directories pauses
for a few milliseconds. It does not read file contents; 'eggs scrub' does.

With --repair it erases orphaned blocks, rebuilds missing ones from parity, and recomputes directory
usage. It never changes a name or a file's content.

It continues when a node restarts. With --checkpoint FILE it saves its progress after each shard, and the same command
continues an interrupted check; the file is removed at the end. Shards of more than 131,072 blocks are sorted in
temporary files in $TMPDIR, which should be on a disk: about 50 bytes for each block of the largest shard, and 60 bytes
for each directory.

Faults that remain are reported by 'eggs status' until a complete check, without --metadata, no longer finds them.
With --if-due it checks only if the cluster has had no complete check for a week, and no other --if-due has begun one.
The systemd unit eggs-fsck.timer runs that on every node.

Exit codes: 0 clean, 1 faults were found and all repaired, 4 faults remain, 8 it could not run or could not check
everything, for example because a node or disk is unreachable.`,
		Example: "  eggs fsck\n  eggs fsck --repair\n  eggs fsck -o json | jq .faults\n" +
			"  eggs fsck --checkpoint /var/tmp/eggs-fsck.json",
		RunE: func(cmd *cobra.Command, a []string) error {
			if ifDue && metadata {
				return cli.Usage(errors.New("fsck: --if-due can't be combined with --metadata"))
			}
			err := cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
				if err := checkMajority(ctx, c); err != nil {
					return err
				}
				if ifDue {
					if due, err := fsck.BeginScheduled(ctx, c, time.Now()); err != nil {
						return err
					} else if !due {
						o.Say("no check is due")
						return nil
					}
				}
				show, stop := cli.Fraction(o, "checking")
				r, err := fsck.RunAndRecord(ctx, fsck.Config{
					Client: c, Repair: repair, Trees: metadata, Checkpoint: checkpoint, Progress: show,
				}, ifDue)
				stop()
				if err != nil {
					return err
				}
				if o.JSON() {
					return cmp.Or(cli.PrintJSON(r), verdict(r))
				}
				printFsck(o, r)
				return verdict(r)
			})(cmd, a)
			if _, printed := errors.AsType[cli.CodeError](err); err == nil || printed {
				return err
			}
			return notRun(err)
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "repair the faults that are safe to repair")
	cmd.Flags().BoolVar(&metadata, "metadata", false, "check only the metadata, not the disks")
	cmd.Flags().StringVar(&checkpoint, "checkpoint", "", "save the progress in this file, and continue from it")
	cmd.Flags().BoolVar(&ifDue, "if-due", false, "do nothing unless the weekly check is due")
	return cmd
}

// notRun prints an error, and returns fsck's own exit code for it.
func notRun(err error) error {
	if code := cli.Report(err); code == cli.ExitUsage {
		return cli.ExitWith(code)
	}
	return cli.ExitWith(fsckNotRun)
}

func verdict(r *fsck.Report) error {
	switch {
	case r.Found() > r.Repaired():
		return cli.ExitWith(fsckFaults)
	case len(r.Unchecked) > 0:
		return cli.ExitWith(fsckNotRun)
	case r.Found() > 0:
		return cli.ExitWith(fsckRepaired)
	}
	return nil
}

// printFsck prints the faults, and the verdict in the last line.
func printFsck(o *cli.Options, r *fsck.Report) {
	for _, f := range r.Faults {
		fmt.Fprintf(cli.Stdout, "%s %s (invariant %d)", humanize.Comma(int64(f.Count)), f.What, f.Invariant)
		if f.Repaired > 0 {
			fmt.Fprintf(cli.Stdout, ", %s repaired", humanize.Comma(int64(f.Repaired)))
		}
		if f.Advice != "" && f.Repaired < f.Count {
			fmt.Fprintf(cli.Stdout, ": %s", f.Advice)
		}
		fmt.Fprintln(cli.Stdout)
		for _, e := range f.Examples {
			fmt.Fprintf(cli.Stdout, "    %s\n", display.Line(e))
		}
		if more := f.Count - len(f.Examples); more > 0 {
			fmt.Fprintf(cli.Stdout, "    and %s more\n", humanize.Comma(int64(more)))
		}
	}
	for _, u := range r.Unchecked {
		fmt.Fprintf(cli.Stdout, "not checked: %s\n", display.Line(u))
	}
	for _, n := range r.Notes {
		o.Say("%s", n)
	}
	word := "clean"
	switch left := r.Found() - r.Repaired(); {
	case left > 0:
		word = display.Count(left, "fault") + " left"
	case len(r.Unchecked) > 0:
		word = "no fault in what could be checked"
	case r.Found() > 0:
		word = display.Count(r.Found(), "fault") + " repaired, none left"
	}
	took := time.Duration(r.Seconds * float64(time.Second)).Round(100 * time.Millisecond)
	fmt.Fprintf(cli.Stdout, "%s: %s, %s, %s on %s, in %s\n", word, display.Count(r.Directories, "directory"),
		display.Count(r.Files, "file"), display.Count(r.Blocks, "block"), display.Count(r.Disks, "disk"), took)
}
