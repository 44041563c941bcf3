package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"eggsfs/internal/blockstore/disk"
)

// backupVolume checks which file system the automatic backups go to. Its method may hang with that file system.
type backupVolume struct {
	dir, data  string
	mountPoint string                        // of dir when it was last checked, or ""
	remember   func(mountPoint string) error // makes it durable
	event      func(level, text string)
	warned     bool
}

// check fails if the folder's volume is no longer mounted: backups would fill the file system below it, and be hidden
// by the next mount. It warns once if the backups share a file system with the data folder.
func (v *backupVolume) check() error {
	dir, err := filepath.EvalSymlinks(v.dir)
	if err != nil {
		return err
	}
	mountPoint, err := mountPointOf(dir)
	if err != nil {
		return err
	}
	if was := v.mountPoint; was != "" && isWithin(dir, was) && !isWithin(mountPoint, was) {
		return fmt.Errorf("%s is not mounted, and %s was on it: mount it again, or start the node once with "+
			"--backup-dir auto if it is gone for good", was, v.dir)
	}
	if mountPoint != v.mountPoint {
		if err := v.remember(mountPoint); err != nil {
			return err
		}
		v.mountPoint = mountPoint
	}
	if !v.warned && disk.BackingOf(dir).Pool == disk.BackingOf(v.data).Pool {
		v.warned = true
		v.event("warn", fmt.Sprintf("the automatic backups in %s are on the same file system as the data directory, "+
			"and would be lost with it: mount their volume, or choose another --backup-dir", v.dir))
	}
	return nil
}

// mountPointOf returns the topmost directory of the file system that has dir, which is absolute and has no symlinks.
func mountPointOf(dir string) (string, error) {
	device, err := deviceNumber(dir)
	if err != nil {
		return "", err
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if above, err := deviceNumber(filepath.Dir(dir)); err != nil || above != device {
			return dir, err
		}
	}
	return dir, nil
}

func deviceNumber(path string) (uint64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Dev), nil
}

// isWithin reports whether a clean path is dir or below it.
func isWithin(path, dir string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}
