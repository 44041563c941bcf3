package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

func syncCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sync MOUNTPOINT…", Short: "wait until a mount with --write-behind has sent all it has answered",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `sync returns when everything that programs have changed through a mount is durable.
Only mounts with --write-behind have anything to wait for. It fails when such a
change was lost since the last sync(1), fsync(2) or close(2) that told of it.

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
		return fmt.Errorf("%s: not on a mount of EggsFS", shown(path))
	}
	return d.Sync()
}
