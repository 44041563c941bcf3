package filecmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

// sync waits up to savingTime for a mount to archive lost files, which takes a few requests.
const (
	savingTime  = 2 * time.Second
	savingPause = 50 * time.Millisecond
)

func syncCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "sync MOUNTPOINT…", Short: "flush the pending changes of a mount with --write-behind",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `sync returns when all changes made through a mount are durable. Only mounts with
--write-behind have pending changes. It fails if one of your changes was lost since your
last eggs sync, even if another program was told. Root is told of every user's losses.

It names each such file on standard error, and says how to restore it. It also names your
files that were not published, as after a failed close or a killed program; they do not make
it fail. 'eggs status' lists both again.

MOUNTPOINT may be any directory of the mount.`,
		Example: "  tar xf src.tar -C /mnt/eggs && eggs sync /mnt/eggs",
		RunE: func(_ *cobra.Command, paths []string) error {
			for _, p := range paths {
				if err := syncMount(o, p); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func syncMount(o *cli.Options, path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	errOtherMount := fmt.Errorf("%s: not on a mount of EggsFS", cli.Quoted(path))
	var at unix.Statfs_t
	if err := unix.Fstatfs(int(d.Fd()), &at); err != nil || at.Type != unix.FUSE_SUPER_MAGIC {
		return errOtherMount
	}
	// The fsync(2) does the waiting, so a command that is interrupted there leaves the loss to the next one.
	if err = d.Sync(); err != nil && !errors.Is(err, unix.EIO) {
		return err
	}
	inspect.PrintLossItems(display.Stderr, unsyncedLosses(o, d)) // first, since the ioctl marks them as synced
	answer := unix.IoctlSetInt(int(d.Fd()), mountctl.Sync, 0)
	switch {
	case answer == nil:
		return err
	case errors.Is(answer, unix.ENOTTY): // another FUSE file system
		return errOtherMount
	}
	return fmt.Errorf("sync %s: %w: changes were lost or are not stored yet; "+
		"see 'eggs status' or the mount's log, or compare them with their source",
		cli.Quoted(path), answer)
}

// unsyncedLosses returns the user's losses on the mount of d since her last sync.
func unsyncedLosses(o *cli.Options, d *os.File) []inspect.LossItem {
	points := keyless.PointsOf(mountpath.Read(cli.MountTable), int(d.Fd()))
	for start := time.Now(); ; time.Sleep(savingPause) {
		var unsynced []mountctl.Refusal
		for _, m := range keyless.AskRefused(points) {
			for _, r := range m.Refused {
				r.Count -= r.Synced
				if r.IsLoss() && r.Count > 0 {
					unsynced = append(unsynced, r)
				}
			}
		}
		if len(unsynced) == 0 {
			return nil
		}
		saving := slices.ContainsFunc(unsynced, func(r mountctl.Refusal) bool { return r.Fate == backlog.Saving })
		if !saving || time.Since(start) > savingTime {
			return inspect.LossesOf(o.MissingKey() == nil, keyless.Mount{Refused: unsynced})
		}
	}
}
