package health

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// Volumes returns the summary of the volumes, or nil. Only the coordinator's leader reports one. A full volume is no
// problem of the cluster, so it does not affect Result.State.
func Volumes(nodes []*wire.NodeStatus) *wire.VolumeList {
	for _, n := range nodes {
		if n.Volumes != nil {
			return n.Volumes
		}
	}
	return nil
}

// VolumesText returns the sentence that introduces the table of a summary.
func VolumesText(l *wire.VolumeList) string {
	text := display.Count(int(l.Count), "volume")
	if l.NearLimit > 0 {
		text += fmt.Sprintf(", %d at %.0f %% of a limit or more", l.NearLimit, 100*metrics.VolumeNearLimit)
	}
	if len(l.Volumes) < int(l.Count) {
		text += fmt.Sprintf("; these are the %d fullest, and 'eggs volume list' shows all", len(l.Volumes))
	}
	return text
}

// VolumeName returns a volume's quoted path, or its id while the path is unknown.
func VolumeName(v *wire.VolumeStatus) string {
	if len(v.Path) == 0 {
		return eggs.InodeID(v.Id).String()
	}
	return display.Quote(string(v.Path))
}

// fullVolumes warns of each volume of the summary that is near a limit.
func (e *diagnosis) fullVolumes() {
	l := Volumes(e.Nodes)
	for i, v := range l.GetVolumes() {
		if i < int(l.NearLimit) { // the fullest come first
			e.warn(problemKey{CodeVolumeNearLimit, eggs.InodeID(v.Id).String()}, "free space in it, or raise the limit",
				fmt.Sprintf("volume %s is at %.0f %% of a limit or more", VolumeName(v), 100*metrics.VolumeNearLimit))
		}
	}
}
