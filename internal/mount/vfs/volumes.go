package vfs

import (
	"context"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

// A file names its own first version, which becomes its node. So the holder of a confined key can make a mount confuse
// a file of its volume with any other file that the mount shows. Without Config.CrossVolumes a mount therefore shows
// the root of a volume below it, but nothing inside.

var errOtherVolume = eggs.E("", eggs.Permission,
	"the directory is a volume: mount it as SUBDIR, or use --cross-volumes")

// NoteEntry must be called before the kernel learns of a directory by its name.
func (fs *FS) NoteEntry(a *client.Attr) {
	if a.IsVolume() && !fs.config.CrossVolumes {
		fs.closedVolumes.LoadOrStore(a.ID, &atomic.Bool{})
	}
}

// CheckEnter fails with Kind Permission if the mount does not show the names in a directory. The kernel looks a name up
// before it creates, removes or renames it, so only lookups and listings need the check.
func (fs *FS) CheckEnter(dir eggs.InodeID) error {
	logged, closed := fs.closedVolumes.Load(dir)
	if !closed {
		return nil
	}
	if !logged.(*atomic.Bool).Swap(true) {
		at, _ := fs.names.get(dir)
		fs.log.Warn("access denied", "name", at.name, "volume", dir, "err", errOtherVolume)
	}
	return errOtherVolume
}

// checkOneVolume fails with Kind CrossDir if two directories are in different volumes. The cluster refuses such moves
// and links too, but it does not see the rename of an unpublished file, and a link would publish its source first.
func (fs *FS) checkOneVolume(ctx context.Context, from, to eggs.InodeID) error {
	if from == to || !fs.config.CrossVolumes {
		return nil
	}
	here, err := fs.client.VolumeOf(ctx, from)
	if err != nil {
		return errkind.IgnoreNotExist(err) // the operation itself reports a directory that is gone
	}
	there, err := fs.client.VolumeOf(ctx, to)
	if err == nil && here != there {
		return eggs.CrossDir
	}
	return errkind.IgnoreNotExist(err)
}
