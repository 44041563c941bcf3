package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

func syncCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sync MOUNTPOINT…", Short: "flush the pending changes of a mount with --write-behind",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `sync returns when all changes made through a mount are durable. Only mounts with
--write-behind have pending changes. It fails if such a change was lost and no sync(1),
fsync(2) or close(2) has reported that yet.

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
	return d.Sync()
}
