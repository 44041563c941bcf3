package health

import (
	"maps"
	"slices"
	"strings"

	"eggsfs/wire"
)

// DeviceSeparator joins the names in wire.DiskStatus.Device of a disk that spans several drives.
const DeviceSeparator = "+"

// SharedDevice is a device that holds several disks of a node.
type SharedDevice struct {
	Device string
	Paths  []string
}

// SharedDevices returns the devices that hold more than one of a node's working disks. Drives with the same disks, as
// in a RAID, are one entry.
func SharedDevices(disks []*wire.DiskStatus) (all []SharedDevice) {
	paths := map[string][]string{}
	for _, d := range disks {
		if d.Device != "" && d.Error == "" {
			for device := range strings.SplitSeq(d.Device, DeviceSeparator) {
				paths[device] = append(paths[device], d.Path)
			}
		}
	}
	for _, device := range slices.Sorted(maps.Keys(paths)) {
		i := slices.IndexFunc(all, func(s SharedDevice) bool { return slices.Equal(s.Paths, paths[device]) })
		if i >= 0 {
			all[i].Device += DeviceSeparator + device
		} else if len(paths[device]) > 1 {
			all = append(all, SharedDevice{device, paths[device]})
		}
	}
	return all
}
