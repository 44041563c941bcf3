package disk

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Label names the drives, so that a person can find them: "sdc, ata-MODEL_SERIAL". The drives of a RAID or a logical
// volume are joined by " + ". It returns "" if no drive is known, and never waits for one. root has sys and dev.
func (b Backing) Label(root string) string {
	drives := b.drives(root)
	for i, drive := range drives {
		if name := persistentName(filepath.Join(root, "dev/disk/by-id"), drive); name != "" {
			drives[i] += ", " + name
		}
	}
	return strings.Join(drives, " + ")
}

// drivesBelow returns the kernel's names of the drives that hold a device in sysfs, through LUKS, LVM and RAID.
func drivesBelow(link string) (drives []string) {
	dir, err := wholeDevice(link)
	if err != nil {
		return nil
	}
	lower, _ := os.ReadDir(filepath.Join(dir, "slaves")) // a drive may lack the directory
	if len(lower) == 0 {
		return []string{filepath.Base(dir)}
	}
	for _, e := range lower {
		drives = append(drives, drivesBelow(filepath.Join(dir, "slaves", e.Name()))...)
	}
	return drives
}

// opaqueNames are the prefixes of udev's names without model and serial number, the most useful first.
var opaqueNames = []string{"wwn-", "nvme-eui.", "nvme-uuid.", "nvme-nvme.", "scsi-3", "scsi-0", "lvm-"}

// persistentName returns the best of a drive's names in the directory byID, or "".
func persistentName(byID, drive string) string {
	links, _ := os.ReadDir(byID) // a container has none
	var names []string
	for _, e := range links {
		if target, err := os.Readlink(filepath.Join(byID, e.Name())); err == nil && filepath.Base(target) == drive {
			names = append(names, e.Name())
		}
	}
	if len(names) == 0 {
		return ""
	}
	rank := func(name string) int {
		return slices.IndexFunc(opaqueNames, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	return slices.MinFunc(names, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

func deviceNumber(device uint64) string {
	return fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
}

// wholeDevice resolves a link to a device in sysfs. For a partition it returns the parent directory, its drive.
func wholeDevice(link string) (string, error) {
	dir, err := filepath.EvalSymlinks(link)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	return dir, nil
}
