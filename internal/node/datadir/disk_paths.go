package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/client/health"
	"eggsfs/internal/node/config"
	"eggsfs/wire"
)

// CheckDiskPath fails if a new disk can't be at path. A missing directory is created, but not its parent: that is a
// mistyped path or a volume that is not mounted.
func CheckDiskPath(data, path string) error {
	if _, own := below(data, path); own || !isMissing(path) {
		return nil
	}
	if parent := filepath.Dir(path); isMissing(parent) {
		return config.Invalid("--disk %s: the folder %s does not exist; mount the volume, or correct the path",
			path, parent)
	}
	if strings.ContainsAny(filepath.Base(path), "*?[") {
		return config.Invalid("--disk %s: no such folder, and patterns are not expanded; name each disk", path)
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// checkNewDisk is CheckDiskPath with the CreationWarning.
func (s Setup) checkNewDisk(path string) error {
	if err := CheckDiskPath(s.Config.Data, path); err != nil {
		return err
	}
	if text := CreationWarning(s.Config.Data, path); text != "" {
		s.Event("warn", text)
	}
	return nil
}

// CreationWarning returns a warning if the volume of a new disk may not be mounted, else "".
func CreationWarning(data, path string) string {
	switch _, own := below(data, path); {
	case own:
	case isMissing(path):
		return fmt.Sprintf("disk %s is a new folder on the file system of %s, not a mount point",
			path, filepath.Dir(path))
	case isEmptyDir(path) && onSystemDisk(path):
		return fmt.Sprintf("disk %s is an empty folder on the root file system; is its volume mounted?", path)
	}
	return ""
}

// DeviceOf returns the device of a disk, or "" for a simulated disk, which is expected to share one.
func DeviceOf(data, path string) string {
	if isSimulated(data, path) {
		return ""
	}
	return strings.Join(disk.BackingOf(path).Devices(), health.DeviceSeparator)
}

// SharedDevice is a device that holds several disks of this node.
type SharedDevice health.SharedDevice

func (s SharedDevice) String() string {
	return fmt.Sprintf("disks %s share device %s and fail together, but count as %d disks for redundancy",
		strings.Join(s.Paths, ", "), s.Device, len(s.Paths))
}

// SharedDevices returns the devices that hold more than one disk.
func (id *Identity) SharedDevices() (all []SharedDevice) {
	var disks []*wire.DiskStatus
	for _, d := range id.Disks {
		if !d.Replaceable() {
			disks = append(disks, &wire.DiskStatus{Path: d.Path, Device: DeviceOf(id.Data, d.Path)})
		}
	}
	for _, shared := range health.SharedDevices(disks) {
		all = append(all, SharedDevice(shared))
	}
	return all
}
