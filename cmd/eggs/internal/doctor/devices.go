package doctor

import (
	"strings"

	"eggsfs/internal/client/health"
	"eggsfs/wire"
)

// checkDevices finds disks that share a device. Placement takes them for independent ones.
func checkDevices(nodes []*wire.NodeStatus) (all findings) {
	for _, n := range nodes {
		for _, shared := range health.SharedDevices(n.Disks) {
			all.add(Warn, "they fail together, but count as separate disks; if a volume is not mounted, add it "+
				"at another path ('eggs disk add NODE PATH'), then drain and retire the surplus disks",
				"disks %s of %s share device %s", strings.Join(shared.Paths, ", "), nodeName(n), shared.Device)
		}
	}
	return all
}
