package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/internal/blockstore/disk"
)

// checkDiskPath fails if a new disk can't be at path. A missing directory is created, but not its parent: that is a
// mistyped path or a volume that is not mounted.
func checkDiskPath(data, path string) error {
	if _, own := below(data, path); own || !isMissing(path) {
		return nil
	}
	if parent := filepath.Dir(path); isMissing(parent) {
		return invalid("--disk %s: the folder %s does not exist; mount the volume, or correct the path", path, parent)
	}
	if strings.ContainsAny(filepath.Base(path), "*?[") {
		return invalid("--disk %s: no such folder, and patterns are not expanded; name each disk", path)
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// checkNewDisk is checkDiskPath with a warning if the directory has to be created.
func (n *Node) checkNewDisk(path string) error {
	if err := checkDiskPath(n.cfg.Data, path); err != nil {
		return err
	}
	if text := creationWarning(n.cfg.Data, path); text != "" {
		n.events.add("warn", text)
	}
	return nil
}

// creationWarning returns a warning if the directory of a new disk does not exist yet, else "".
func creationWarning(data, path string) string {
	if _, own := below(data, path); own || !isMissing(path) {
		return ""
	}
	return fmt.Sprintf("disk %s is a new folder on the file system of %s, not a mount point", path, filepath.Dir(path))
}

// deviceOf returns the device of a disk, or "" for a simulated disk, which is expected to share one.
func deviceOf(data, path string) string {
	if isSimulated(data, path) {
		return ""
	}
	return disk.DeviceOf(path)
}

// sharedDevice is a device that holds several disks of this node.
type sharedDevice struct {
	device string
	paths  []string
}

func (s sharedDevice) String() string {
	return fmt.Sprintf("disks %s share device %s and fail together, but count as %d disks for redundancy",
		strings.Join(s.paths, ", "), s.device, len(s.paths))
}

// sharedDevices returns the devices that hold more than one disk.
func sharedDevices(id *identity) []sharedDevice {
	var all []sharedDevice
	for _, d := range id.Disks {
		device := deviceOf(id.Data, d.Path)
		if device == "" || d.Retired {
			continue
		}
		i := slices.IndexFunc(all, func(s sharedDevice) bool { return s.device == device })
		if i < 0 {
			i, all = len(all), append(all, sharedDevice{device: device})
		}
		all[i].paths = append(all[i].paths, d.Path)
	}
	return slices.DeleteFunc(all, func(s sharedDevice) bool { return len(s.paths) < 2 })
}
