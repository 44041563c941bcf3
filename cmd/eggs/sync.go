package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"eggsfs/internal/mount/mountctl"
)

func syncCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sync MOUNTPOINT…", Short: "flush the pending changes of a mount with --write-behind",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `sync returns when all changes made through a mount are durable. Only mounts with
--write-behind have pending changes. It fails if one of your changes was lost since your
last eggs sync, even if another program was told. Root is told of every user's losses.

MOUNTPOINT may be any directory of the mount.`,
		Example: "  tar xf src.tar -C /mnt/eggs && eggs sync /mnt/eggs",
		RunE: func(_ *cobra.Command, paths []string) error {
			for _, p := range paths {
				if err := syncMount(p); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func syncMount(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	var at unix.Statfs_t
	if err := unix.Fstatfs(int(d.Fd()), &at); err != nil || at.Type != unix.FUSE_SUPER_MAGIC {
		return fmt.Errorf("%s: not on a mount of EggsFS", quoted(path))
	}
	// The fsync(2) does the waiting, so a command that is interrupted there leaves the loss to the next one.
	if err = d.Sync(); err != nil && !errors.Is(err, unix.EIO) {
		return err
	}
	answer := unix.IoctlSetInt(int(d.Fd()), mountctl.Sync, 0)
	if answer == nil || errors.Is(answer, unix.ENOTTY) { // an older mount knows only fsync(2)
		return err
	}
	return fmt.Errorf("sync %s: %w: changes were lost or are not stored yet; "+
		"compare them with their source, or see the mount's log",
		quoted(path), answer)
}
