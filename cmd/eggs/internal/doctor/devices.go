package doctor

import (
	"maps"
	"slices"
	"strings"

	"eggsfs/wire"
)

// checkDevices finds disks that share a device. Placement takes them for independent ones.
func checkDevices(nodes []*wire.NodeStatus) (all findings) {
	for _, n := range nodes {
		paths := map[string][]string{}
		for _, d := range n.Disks {
			if d.Device != "" && d.Error == "" {
				paths[d.Device] = append(paths[d.Device], d.Path)
			}
		}
		for _, device := range slices.Sorted(maps.Keys(paths)) {
			if len(paths[device]) > 1 {
				all.add(Warn, "they fail together, but count as separate disks; if a volume is not mounted, add it "+
					"at another path ('eggs disk add'), then drain and retire the surplus disks",
					"disks %s of %s share device %s", strings.Join(paths[device], ", "), nodeName(n), device)
			}
		}
	}
	return all
}
